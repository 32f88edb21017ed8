//! Random numbers of the kernel.

use std::fs::File;
use std::io::Read;

pub(crate) fn bytes<const LENGTH: usize>() -> std::io::Result<[u8; LENGTH]> {
    let mut bytes = [0; LENGTH];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// `LENGTH` random bytes in hexadecimal.
pub(crate) fn hex<const LENGTH: usize>() -> crate::error::Result<String> {
    let bytes: [u8; LENGTH] = bytes().map_err(|error| crate::error::Error::os("reading random numbers", error))?;
    Ok(hex::encode(bytes))
}
