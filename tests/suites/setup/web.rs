//! Follows docs/web-site.md with Debian's WordPress, and uses the site from this machine through a shutdown and a power cut.

use super::migration::{in_lab, scripts, write_fence_file};
use super::*;

const PAGE: &str = include_str!("../../../docs/web-site.md");
const PICTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/status-page.png");
const HOST: &str = "blog.example.com";
const CONTENT: &str = "/var/lib/wordpress/wp-content";
/// The lab's image omits /usr/share/doc.
const INSTALL_EXAMPLES: &str = "dpkg --path-include='/usr/share/doc/baton*' --install /tmp/baton.deb";
/// WordPress would contact wordpress.org.
const STAY_OFFLINE: &str = r#"echo "define('WP_HTTP_BLOCK_EXTERNAL', true);" >>/etc/wordpress/config-default.php"#;
const FILES: &str = "cd /var/lib/wordpress/wp-content && find . -type f | sort | xargs sha256sum | sha256sum";
const COMMENTS: &str = "SELECT comment_content FROM wordpress.wp_comments WHERE user_id = 1 ORDER BY comment_ID";

/// The site, as its administrator sees it in one browser session.
struct Site<'a> {
    nodes: &'a Nodes,
    /// What the site's name resolves to.
    address: String,
    cookies: tempfile::NamedTempFile,
    comments: Vec<String>,
    pictures: Vec<Picture>,
}

struct Picture {
    id: u64,
    /// Below `wp-content`.
    path: String,
}

impl Site<'_> {
    /// The status code and the body.
    fn request(&self, path: &str, options: &[&str]) -> (u16, Vec<u8>) {
        let cookies = self.cookies.path().to_str().unwrap();
        let output = Command::new("curl")
            .args([
                "--silent",
                "--noproxy",
                "*",
                "--connect-timeout",
                "2",
                "--max-time",
                &max_time(120),
            ])
            .args(["--resolve", &format!("{HOST}:80:{}", self.address)])
            .args(["--cookie", cookies, "--cookie-jar", cookies])
            .args(["--write-out", "%{http_code}", &format!("http://{HOST}{path}")])
            .args(options)
            .output()
            .unwrap();
        let (body, code) = output.stdout.split_at(output.stdout.len() - 3);
        (String::from_utf8_lossy(code).parse().unwrap(), body.to_vec())
    }

    fn expect(&self, code: u16, path: &str, options: &[&str]) -> String {
        let (got, body) = self.request(path, options);
        let body = String::from_utf8_lossy(&body).into_owned();
        assert_eq!(got, code, "{path}: {body}");
        body
    }

    fn api(&self, code: u16, route: &str, options: &[&str]) -> serde_json::Value {
        let nonce = self.expect(200, "/wp-admin/admin-ajax.php?action=rest-nonce", &[]);
        let path = format!("/?rest_route=/wp/v2/{route}&_wpnonce={nonce}");
        serde_json::from_str(&self.expect(code, &path, options)).unwrap()
    }

    /// Posts a comment and uploads a picture, both of this name.
    fn post(&mut self, name: &str) {
        let comment = format!("comment_post_ID=1&comment={name}");
        self.expect(302, "/wp-comments-post.php", &["--data", &comment]);
        self.comments.push(name.to_owned());
        let media = self.api(
            201,
            "media",
            &["--form", &format!("file=@{PICTURE};filename={name}.png")],
        );
        let (_, path) = media["source_url"]
            .as_str()
            .unwrap()
            .split_once("/wp-content/")
            .unwrap();
        self.pictures.push(Picture {
            id: media["id"].as_u64().unwrap(),
            path: path.to_owned(),
        });
    }

    fn delete_oldest_picture(&mut self) -> String {
        let Picture { id, path } = self.pictures.remove(0);
        self.api(200, &format!("media/{id}&force=true"), &["--request", "DELETE"]);
        path
    }

    /// Waits until this node is the primary, has started `unit`, and serves the site.
    fn await_primary(&self, node: &str, unit: &str) {
        let is_writable = "mariadb -Ne 'SELECT @@read_only + 0' | grep -x 0";
        self.nodes.until(
            node,
            &format!(
                "ip address | grep $VIP/ && {is_writable} && systemctl is-active web-sync && systemctl is-active {unit}"
            ),
        );
        eventually("a page", TIMEOUT, || {
            (self.request("/?p=1", &["--location"]).0 == 200).then_some(())
        });
    }

    fn await_same_files(&self) {
        self.nodes
            .until("n1", &format!("[ \"$({FILES})\" = \"$(ssh n2 '{FILES}')\" ]"));
    }

    /// Every comment and picture is on both nodes, and is served.
    fn check_everything(&self) {
        self.nodes.until("n1", "baton status");
        self.await_same_files();
        for node in ["n1", "n2"] {
            eventually("all comments", TIMEOUT, || {
                (words(&self.nodes.sql(node, COMMENTS)) == self.comments.join(" ")).then_some(())
            });
        }
        let page = self.expect(200, "/?p=1", &["--location"]);
        for comment in &self.comments {
            assert!(page.contains(&format!("<p>{comment}</p>")), "{comment}: {page}");
        }
        self.pictures.iter().for_each(|picture| self.check_served(picture));
    }

    fn check_served(&self, picture: &Picture) {
        let (code, body) = self.request(&format!("/wp-content/{}", picture.path), &[]);
        assert!(
            code == 200 && body == std::fs::read(PICTURE).unwrap(),
            "{}: {code}",
            picture.path
        );
    }

    /// Writes a file as a plugin would, with a modification time of so many minutes ago.
    fn write(&self, node: &str, name: &str, text: &str, age: u32) {
        let create = format!("echo {text} >../new && chown www-data: ../new && touch --date=-{age}min ../new");
        self.nodes
            .sh(node, &format!("cd {CONTENT} && {create} && mv ../new {name}"))
            .expect(0);
    }

    fn assert_on_both(&self, condition: &str) {
        for node in ["n1", "n2"] {
            self.nodes.sh(node, &format!("cd {CONTENT} && {condition}")).expect(0);
        }
    }
}

#[test]
fn wordpress_keeps_its_comments_and_uploads_through_a_power_cut() {
    let nodes = Nodes::start(2, Flavour::Trixie);
    let mut site = install_wordpress(&nodes);
    site.post("before-setup");
    build_cluster(&mut site);
    check_key(&nodes);
    check_power_cut(&mut site);
}

#[test]
#[ignore = "release check"]
fn wordpress_survives_a_shutdown_and_a_broken_apache_and_runs_behind_haproxy() {
    let nodes = Nodes::start(2, Flavour::Trixie);
    let mut site = install_wordpress(&nodes);
    site.post("before-setup");
    build_cluster(&mut site);
    check_shutdown(&mut site);
    let [there_and_back] = scripts(&nodes, PAGE, "6. Test it");
    nodes.run_on_n1(&there_and_back);
    check_broken_services(&mut site);
    check_haproxy(&mut site);
}

fn install_wordpress(nodes: &Nodes) -> Site<'_> {
    let [install] = scripts(nodes, PAGE, "1. Install WordPress");
    nodes.run_on_n1(&format!("{install}\n{STAY_OFFLINE}\n{INSTALL_EXAMPLES}"));
    for node in ["n1", "n2"] {
        nodes.sh(node, &format!("echo 127.0.0.1 {HOST} >>/etc/hosts")).expect(0);
    }
    let site = Site {
        nodes,
        address: nodes.address("n1"),
        cookies: tempfile::NamedTempFile::new().unwrap(),
        comments: Vec::new(),
        pictures: Vec::new(),
    };
    let form = "weblog_title=Blog&user_name=ann&admin_password=test&admin_password2=test&admin_email=ann@example.com";
    site.expect(200, "/wp-admin/install.php?step=2", &["--data", form]);
    site.expect(302, "/wp-login.php", &["--data", "log=ann&pwd=test"]);
    site
}

fn build_cluster(site: &mut Site<'_>) {
    let nodes = site.nodes;
    // A node stays off until the test powers it on.
    write_fence_file(nodes, &(nodes.fence_device(&["n1", "n2"]) + " pcmk_reboot_action=off"));
    for heading in [
        "2. Create the cluster",
        "3. Install the site on web2",
        "4. Set up the file copy",
        "5. Hand the services over to Pacemaker",
    ] {
        let [script] = scripts(nodes, PAGE, heading);
        nodes.run_on_n1(&script);
    }
    site.address = nodes.lab.vip();
    site.await_primary("n1", "apache2");
    site.post("first");
    site.check_everything();
    nodes.sh("n2", "systemctl is-active apache2 web-sync").expect(3);
}

/// lsyncd's key runs no other command, and reaches only the site's directory.
fn check_key(nodes: &Nodes) {
    let ssh = "ssh -F none -i /etc/web-sync/key -o IdentitiesOnly=yes -o UserKnownHostsFile=/etc/web-sync/known_hosts";
    let refusal = nodes.sh("n1", &format!("{ssh} n2 id")).expect(1).stderr;
    assert!(refusal.contains("does not run rsync"), "{refusal}");
    let listing = nodes.run_on_n1(&format!("rsync --rsh='{ssh}' n2:/"));
    assert!(
        listing.contains(" wp-content\n") && !listing.contains(" etc\n"),
        "{listing}"
    );
    nodes
        .sh("n2", &format!("find {CONTENT}/uploads ! -user www-data | grep ."))
        .expect(1);
}

/// n1 returns with an outdated file, without the latest upload, and with a picture that was deleted meanwhile.
fn check_shutdown(site: &mut Site<'_>) {
    let nodes = site.nodes;
    site.write("n1", "edited", "old", 60);
    site.await_same_files();
    nodes.lab(&["shutdown", "n1"]);
    site.await_primary("n2", "apache2");
    site.pictures.iter().for_each(|picture| site.check_served(picture));
    await_lsyncd(nodes, "n2");
    site.post("while-stopped");
    site.write("n2", "edited", "new", 50);
    let deleted = site.delete_oldest_picture();
    nodes.lab(&["poweron", "n1"]);
    site.check_everything();
    site.assert_on_both(&format!("grep -x new edited && [ ! -e {deleted} ]"));
    nodes.run_on_n1(&format!("ls /var/lib/wordpress/replaced/{deleted}"));
    nodes.run_on_n1("baton switchover n1 --yes");
    site.await_primary("n1", "apache2");
}

/// Waits until the running lsyncd watches the directory, and has found the other node to be down.
fn await_lsyncd(nodes: &Nodes, node: &str) {
    let log = "journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show --value --property InvocationID web-sync)";
    nodes.until(node, &format!("{log} | grep 'Retrying startup'"));
}

/// n1 loses power with changes that lsyncd has not sent, so n2 is promoted without them.
fn check_power_cut(site: &mut Site<'_>) {
    let nodes = site.nodes;
    site.check_everything();
    nodes.run_on_n1("systemctl kill --signal STOP web-sync");
    site.post("not-copied");
    site.write("n1", "edited", "newest", 30);
    site.write("n1", "conflict", "older", 20);
    nodes.lab(&["poweroff", "n1"]);
    site.await_primary("n2", "apache2");
    assert!(site.expect(200, "/?p=1", &["--location"]).contains("<p>not-copied</p>"));
    site.expect(404, &format!("/wp-content/{}", site.pictures.last().unwrap().path), &[]);
    site.post("while-off");
    site.write("n2", "conflict", "newer", 10);
    nodes.lab(&["poweron", "n1"]);
    site.check_everything();
    site.assert_on_both("grep -x newest edited && grep -x newer conflict");
    nodes.run_on_n1("grep -x older /var/lib/wordpress/replaced/conflict");
}

/// Starts and ends with n1 as the primary.
fn check_broken_services(site: &mut Site<'_>) {
    let nodes = site.nodes;
    site.await_primary("n1", "apache2");
    nodes.run_on_n1("crm_resource --wait && mv /etc/web-sync/settings /root && systemctl stop web-sync");
    nodes.until(
        "n1",
        "crm_failcount --query --resource web-sync --node n1 | grep INFINITY",
    );
    nodes.run_on_n1("crm_resource --wait && ip address | grep $VIP/");
    site.post("without-lsyncd");
    nodes.run_on_n1("mv /root/settings /etc/web-sync");
    site.check_everything();

    let mistake = "/etc/apache2/conf-enabled/mistake.conf";
    nodes.run_on_n1(&format!(
        "echo Mistake >{mistake} && systemctl kill --signal KILL apache2"
    ));
    site.await_primary("n2", "apache2");
    site.post("after-apache-failed");
    nodes.run_on_n1(&format!("rm {mistake} && crm_resource --cleanup --resource web-server"));
    site.check_everything();
    nodes.run_on_n1("crm_resource --wait && baton switchover n1 --yes");
    site.await_primary("n1", "apache2");
}

fn check_haproxy(site: &mut Site<'_>) {
    let nodes = site.nodes;
    let [database, install, switch] = scripts(nodes, PAGE, "Both web servers active");
    let addresses = in_lab(nodes, "192.0.2.");
    let edit = format!("sed -i 's/192.0.2./{addresses}/' /etc/haproxy/haproxy.cfg");
    for script in [database, install, edit, switch] {
        nodes.run_on_n1(&script);
    }
    site.await_primary("n1", "haproxy");
    for node in ["n1", "n2"] {
        let logged = format!(
            "grep ' {}.1 .*balanced.* 200 ' /var/log/apache2/*access.log",
            nodes.network()
        );
        eventually(&format!("a page from {node}"), TIMEOUT, || {
            site.expect(200, "/?balanced", &[]);
            (nodes.sh(node, &logged).code == 0).then_some(())
        });
    }

    // Uploads go to the primary, and are served although n2 lacks them.
    nodes.run_on_n1("systemctl kill --signal STOP web-sync");
    site.post("balanced-1");
    site.post("balanced-2");
    for _ in 0..4 {
        site.check_served(site.pictures.last().unwrap());
    }
    nodes
        .sh("n2", &format!("find {CONTENT} -name 'balanced*' | grep ."))
        .expect(1);
    nodes.lab(&["poweroff", "n1"]);
    site.await_primary("n2", "haproxy");
    site.post("balanced-3");
    nodes.lab(&["poweron", "n1"]);
    nodes.until("n1", "systemctl is-active apache2");
    site.check_everything();
}
