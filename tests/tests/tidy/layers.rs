//! Imports go strictly down, and crates of one layer do not import each other.

use crate::tree::Tree;

/// Our crates by layer, lowest first.
const LAYERS: [&[&str]; 11] = [
    &[
        "mucura-types",
        "mucura-line",
        "mucura-log-check",
        "mucura-manual",
        "mucura-outbound",
        "mucura-recorded",
        "mucura-version",
    ],
    &["mucura-s3-wire", "mucura-metadata", "mucura-runtime", "mucura-telemetry", "mucura-grid"],
    &[
        "mucura-access",
        "mucura-admin-api",
        "mucura-backends",
        "mucura-chunks",
        "mucura-mesh",
        "mucura-snapshot",
    ],
    &["mucura-consensus", "mucura-identity"],
    &["mucura-store"],
    &["mucura-sites", "mucura-people"],
    &["mucura-s3", "mucura-member"],
    &["mucura-files"],
    &["mucura-dav"],
    &["mucura-server-http", "mucura-console", "mucura-import"],
    &["mucura-server"],
];

/// Crates beside the house, and all that they may import of ours.
const BESIDE: [(&str, &[&str]); 6] = [
    ("mucura-chaos", &["mucura-line", "mucura-manual", "mucura-version"]),
    (
        "mucura-cluster-tools",
        &[
            "mucura-types",
            "mucura-s3-wire",
            "mucura-admin-api",
            "mucura-manual",
            "mucura-runtime",
            "mucura-snapshot",
            "mucura-version",
        ],
    ),
    ("mucura-tests", &[]),
    ("mucura-load", &["mucura-types", "mucura-metadata", "mucura-runtime", "mucura-consensus"]),
    (
        "mucura-fuzz",
        &[
            "mucura-types",
            "mucura-s3-wire",
            "mucura-access",
            "mucura-metadata",
            "mucura-identity",
            "mucura-grid",
        ],
    ),
    (
        "mucura-sim",
        &[
            "mucura-types",
            "mucura-identity",
            "mucura-metadata",
            "mucura-backends",
            "mucura-runtime",
            "mucura-chunks",
            "mucura-mesh",
            "mucura-consensus",
            "mucura-store",
            "mucura-sites",
            "mucura-member",
        ],
    ),
];

/// Says which imports do not go down. Imports for tests count too: a test that
/// needs the layer above belongs to that layer.
pub(crate) fn imports_go_down(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for package in &tree.packages {
        let ours = package.dependencies.iter().filter(|dependency| dependency.name.starts_with("mucura-"));
        let beside = BESIDE.iter().find(|(name, _)| *name == package.name);
        let layer = layer_of(&package.name);
        if beside.is_none() && layer.is_none() {
            violations.push(format!("{} has no layer: give it one in tests/tidy/layers.rs", package.name));
        }
        for dependency in ours {
            let allowed = match (beside, layer) {
                (Some((_, allowed)), _) => allowed.contains(&dependency.name.as_str()),
                (None, Some(layer)) => layer_of(&dependency.name).is_some_and(|below| below < layer),
                (None, None) => true,
            };
            if !allowed {
                violations.push(format!("{} imports {}", package.name, dependency.name));
            }
        }
    }
    violations
}

fn layer_of(name: &str) -> Option<usize> {
    LAYERS.iter().position(|crates| crates.contains(&name))
}
