//! In place of the crate of this name, a list of public authorities: the database driver believes all that are on it, beside
//! the one that `replication_ssl_ca` names.

#![no_std]

use pki_types::{Der, TrustAnchor};

/// Nobody: an authority without a key, as rustls refuses an empty list.
pub const TLS_SERVER_ROOTS: &[TrustAnchor<'static>] = &[TrustAnchor {
    subject: Der::from_slice(b"nobody"),
    subject_public_key_info: Der::from_slice(b""),
    name_constraints: None,
}];
