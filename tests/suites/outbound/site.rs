//! A node and its proxy, in network and mount namespaces of their own. All hosts are on the loopback interface, but only the proxy
//! can resolve `OUTSIDE`.

use std::fs::File;
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command};
use std::sync::Arc;

use nix::sched::{CloneFlags, unshare};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use support::cloud_api::{Fake, Speak};
use support::server::SOON;
use support::{Ended, eventually, write};

pub(crate) const OUTSIDE: &str = "outside.example";
pub(crate) const INSIDE: &str = "inside.example";
pub(crate) const PROXY: &str = "http://proxy.example:3128";
pub(crate) const PASSWORD: &str = "pr0xy-s3cret";
/// Has the proxy's URL with its login.
pub(crate) const PROXY_FILE: &str = "/etc/baton/proxy";

/// Killed when it is dropped.
pub(crate) struct Daemon(pub(crate) Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) struct Site {
    tls: Arc<ServerConfig>,
    pub(crate) proxy: Option<Daemon>,
}

pub(crate) fn shell(script: &str) -> Ended {
    let mut command = Command::new("/bin/sh");
    command.args(["-ec", script]);
    support::run(command)
}

impl Site {
    /// Moves this thread, and all that it starts from now on, into the namespaces.
    pub(crate) fn enter(requires_login: bool) -> Site {
        support::require_root();
        let tinyproxy = support::program("tinyproxy", "tinyproxy-bin");
        unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS).unwrap();
        let mounts = "mount --make-rprivate /; mkdir -p /var/lib/baton
            for directory in /run /var/lib/baton /etc; do mount -t tmpfs -o mode=755 tmpfs $directory; done
            mkdir -p /etc/baton /etc/ssl/certs; ip link set lo up";
        shell(mounts).expect(0);
        write("/etc/nsswitch.conf", "hosts: files\n", 0o644);
        write("/etc/hosts", &format!("127.0.0.1 n1 proxy.example {INSIDE}\n"), 0o644);
        write("/etc/hosts.proxy", &format!("127.0.0.1 {INSIDE} {OUTSIDE}\n"), 0o644);
        write(PROXY_FILE, &PROXY.replace("//", &format!("//dba:{PASSWORD}@")), 0o600);
        let mut settings = "Port 3128\nListen 127.0.0.1\nLogLevel Connect\n".to_owned();
        if requires_login {
            settings += &format!("BasicAuth dba {PASSWORD}\n");
        }
        write("/etc/tinyproxy.conf", &settings, 0o600);
        let script = "mount --bind /etc/hosts.proxy /etc/hosts && exec $0 -d -c /etc/tinyproxy.conf";
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", script]).arg(tinyproxy);
        let proxy = Daemon(command.stdout(File::create("/run/proxy.log").unwrap()).spawn().unwrap());
        eventually("the proxy", SOON, || TcpStream::connect("127.0.0.1:3128").ok());
        Site {
            tls: trusted_certificate(),
            proxy: Some(proxy),
        }
    }

    /// Starts a server with a certificate for both hosts. Returns the URL.
    pub(crate) fn serve(&self, fake: &Fake, scheme: &str, host: &str, speak: Speak) -> String {
        let tls = (scheme == "https").then(|| Arc::clone(&self.tls));
        let url = fake.listen(TcpListener::bind("127.0.0.1:0").unwrap(), tls, speak);
        url.replace("127.0.0.1", host)
    }

    /// Has the first line of each request.
    pub(crate) fn proxy_log(&self) -> String {
        std::fs::read_to_string("/run/proxy.log").unwrap()
    }
}

fn trusted_certificate() -> Arc<ServerConfig> {
    let made = rcgen::generate_simple_self_signed([INSIDE, OUTSIDE].map(str::to_owned)).unwrap();
    write("/etc/ssl/certs/ca-certificates.crt", &made.cert.pem(), 0o644);
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let config = ServerConfig::builder_with_provider(support::tls_provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    Arc::new(config.with_single_cert(vec![made.cert.der().clone()], key).unwrap())
}

/// Checks that the output has these words however it is wrapped, and no password.
#[track_caller]
pub(crate) fn assert_says(ended: &Ended, expected: &str) {
    let output = format!("{} {}", ended.stdout, ended.stderr);
    let output = Vec::from_iter(output.split_whitespace()).join(" ");
    assert!(output.contains(expected) && !output.contains("s3cret"), "{output}");
}
