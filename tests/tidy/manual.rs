//! Links within the manual, and references to it from everywhere else.

use std::path::Path;

use super::{File, files, holds};

/// The lines outside fenced code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    text.split("```").step_by(2).flat_map(str::lines)
}

/// The anchors that GitHub generates for the headings.
fn anchors(text: &str) -> Vec<String> {
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
    };
    prose(text).filter(|line| line.starts_with('#')).map(anchor).collect()
}

fn relative_links(text: &str) -> impl Iterator<Item = &str> {
    let tails = prose(text).flat_map(|line| line.split("](").skip(1));
    let targets = tails.filter_map(|tail| tail.split(')').next());
    targets.filter(|target| !target.contains("://"))
}

/// Whether `link`, which is relative to the file `from`, leads to an existing file and heading.
fn resolves(from: &str, link: &str) -> bool {
    let (name, anchor) = link.split_once('#').unwrap_or((link, ""));
    let mut path = Path::new(env!("CARGO_MANIFEST_DIR")).join(from);
    if !name.is_empty() {
        path.set_file_name(name);
    }
    let has_anchor = |bytes: &[u8]| anchors(&String::from_utf8_lossy(bytes)).contains(&anchor.to_owned());
    std::fs::read(path).is_ok_and(|bytes| anchor.is_empty() || has_anchor(&bytes))
}

/// Every mention of a page under docs/, with its anchor if it has one.
fn mentioned_pages(file: &File) -> impl Iterator<Item = &str> {
    let tails = file.text.match_indices("docs/").map(|(start, _)| &file.text[start..]);
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"/-_.#".contains(c);
    let paths = tails.filter_map(move |tail| tail.split(is_separator).next());
    paths
        .map(|path| path.trim_end_matches('.'))
        .filter(|path| path.contains(".md"))
}

#[test]
fn links_and_anchors_resolve() {
    let files = files();
    holds(files.iter().filter(|file| file.path.ends_with(".md")).flat_map(|file| {
        let broken = relative_links(&file.text).filter(|link| !resolves(&file.path, link));
        broken.map(|link| format!("{}: broken link {link}", file.path))
    }));
}

#[test]
fn mentioned_pages_exist() {
    holds(files().iter().flat_map(|file| {
        let missing = mentioned_pages(file).filter(|page| !resolves("README.md", page));
        missing.map(|page| format!("{}: {page} does not exist", file.path))
    }));
}

#[test]
fn the_readme_lists_every_page() {
    let files = files();
    let readme = files.iter().find(|file| file.path == "README.md").unwrap();
    let paths = files.iter().map(|file| &file.path);
    let pages = paths.filter(|path| path.starts_with("docs/") && path.ends_with(".md"));
    let unlisted = pages.filter(|page| !relative_links(&readme.text).any(|link| link == *page));
    holds(unlisted.map(|page| format!("README.md does not link to {page}")));
}
