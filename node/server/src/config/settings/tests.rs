//! Tests of how settings are read and checked.

use super::*;

fn read(text: &str, variables: &[(&str, &str)]) -> Result<Settings, ConfigError> {
    let environment = Environment::of(variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())));
    Settings::read(text, Path::new("/srv/node/mucura.toml"), &environment)
}

#[test]
fn an_empty_file_gives_the_defaults_with_paths_beside_it() {
    let settings = read("", &[]).unwrap();
    assert_eq!(settings.node.dir, Path::new("/srv/node"));
    assert_eq!(settings.root.key_file, Path::new("/srv/node/root.key"));
    assert_eq!(settings.mesh.advertise, "127.0.0.1:7400");
    assert_eq!(settings.s3.url, "http://127.0.0.1:9000");
}

#[test]
fn with_a_certificate_the_endpoint_speaks_https() {
    let settings = read("[s3]\ntls_certificate = \"s3.pem\"\ntls_key = \"/etc/s3.key\"\n", &[]).unwrap();
    assert_eq!(settings.s3.tls_certificate, Path::new("/srv/node/s3.pem"));
    assert_eq!(settings.s3.tls_key, Path::new("/etc/s3.key"));
    assert_eq!(settings.s3.url, "https://127.0.0.1:9000");
    for (text, missing) in
        [("tls_key = \"k\"", "s3.tls_certificate"), ("tls_certificate = \"c\"", "s3.tls_key")]
    {
        let message = read(&format!("[s3]\n{text}\n"), &[]).unwrap_err().to_string();
        assert!(message.contains(&format!("{missing}: HTTPS needs")), "{message}");
    }
}

#[test]
fn encryption_keys_come_from_one_place_and_have_names_that_fit_a_header() {
    let settings =
        read("[encryption]\nkey_file = \"site.keys\"\nkms_keys = [\"a\", \"arn:b/c\"]\n", &[]).unwrap();
    assert_eq!(settings.encryption.key_file, Path::new("/srv/node/site.keys"));
    assert_eq!(read("", &[]).unwrap().encryption, EncryptionSettings::default());
    for (text, expected) in [
        ("key_file = \"k\"\nkey_command = \"c\"", "line 3: encryption.key_command: set only one of"),
        ("kms_keys = [\"\"]", "encryption.kms_keys: \"\" is not"),
        ("kms_keys = [\"a b\"]", "\"a b\" is not"),
        ("kms_keys = [\"a\", \"a\"]", "\"a\" is listed twice"),
    ] {
        let message = read(&format!("[encryption]\n{text}\n"), &[]).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn what_is_printed_reads_back_the_same() {
    let settings = read("[storage]\ndrives = [\"d1\", \"/mnt/d2\"]\n", &[]).unwrap();
    assert_eq!(settings.storage.drives, [Path::new("/srv/node/d1"), Path::new("/mnt/d2")]);
    assert_eq!(read(&settings.to_toml(), &[]).unwrap(), settings);
}

#[test]
fn a_new_nodes_file_holds_what_differs_from_the_defaults() {
    let mut settings = Settings::default();
    settings.s3.listen = "127.0.0.1:1".to_owned();
    settings.storage.drives = vec!["d1".into()];
    let text = settings.to_file();
    assert_eq!(toml::from_str::<Settings>(&text).unwrap(), settings);
    assert!(!text.contains("cache_mib") && !text.contains("[log]"), "{text}");
}

#[test]
fn all_faults_are_told_at_once_and_where_they_are() {
    let text = "[s3]\nlisten = \"nowhere\"\nregions = \"x\"\n\n[storage]\nbuffers_mib = \"some\"\n";
    let error = read(text, &[("MUCURA_LOG_FORMAT", "xml"), ("MUCURA_S3_REGIN", "y")]).unwrap_err();
    let message = error.to_string();
    for part in [
        "line 3: s3.regions: there is no such key",
        "line 6: storage.buffers_mib: expected a whole number",
        "MUCURA_S3_REGIN: there is no such key",
    ] {
        assert!(message.contains(part), "{part:?} is not in {message}");
    }
    let message =
        read("[s3]\nlisten = \"nowhere\"\n[storage]\nbuffers_mib = 1\n", &[("MUCURA_LOG_FORMAT", "xml")])
            .unwrap_err()
            .to_string();
    for part in ["line 2: s3.listen", "line 4: storage.buffers_mib: 1 is not between", "log.format"] {
        assert!(message.contains(part), "{part:?} is not in {message}");
    }
}

#[test]
fn the_environment_comes_before_the_file() {
    let variables = [
        ("MUCURA_S3_LISTEN", "127.0.0.1:1"),
        ("MUCURA_STORAGE_DRIVES", "/a,/b"),
        ("MUCURA_METADATA_CACHE_MIB", "32"),
        ("MUCURA_ADMIN", "http://elsewhere"),
    ];
    let settings = read("[s3]\nlisten = \"127.0.0.1:2\"\n", &variables).unwrap();
    assert_eq!(settings.s3.listen, "127.0.0.1:1");
    assert_eq!(settings.storage.drives, [Path::new("/a"), Path::new("/b")]);
    assert_eq!(settings.metadata.cache_mib, 32);
}

#[test]
fn a_domain_is_one_of_buckets_or_of_web_sites() {
    let domains =
        |sites| read(&format!("[s3]\ndomains = [\"s3.example\"]\nwebsite_domains = [\"{sites}\"]\n"), &[]);
    assert_eq!(domains("web.s3.example").unwrap().s3.website_domains, ["web.s3.example"]);
    for (sites, message) in [("S3.example", "is also in s3.domains"), (".example", "is not a domain")] {
        let error = domains(sites).unwrap_err().to_string();
        assert!(error.contains(&format!("line 3: s3.website_domains: \"{sites}\" {message}")), "{error}");
    }
}

#[test]
fn trusted_proxies_are_networks_and_the_proxy_protocol_needs_some() {
    let proxies = |text: &str| read(&format!("[s3]\n{text}\n"), &[]);
    assert!(proxies("trusted_proxies = [\"10.0.0.0/8\", \"::1\"]\nproxy_protocol = 1").is_ok());
    for (text, expected) in [
        ("trusted_proxies = [\"proxy\"]", "line 2: s3.trusted_proxies: \"proxy\" is neither an address"),
        ("proxy_protocol = 1", "line 2: s3.proxy_protocol: s3.trusted_proxies must list"),
    ] {
        let message = proxies(text).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn the_admin_api_has_https_and_health_an_address() {
    assert_eq!(read("", &[]).unwrap().admin.url, "https://127.0.0.1:9400");
    for (text, expected) in [
        ("[admin]\nurl = \"http://n1:9400\"\n", "line 2: admin.url: the admin API accepts only HTTPS"),
        ("[health]\nlisten = \"9401\"\n", "line 2: health.listen: \"9401\" is not ADDRESS:PORT"),
    ] {
        let message = read(text, &[]).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_node_that_listens_everywhere_must_say_where_it_is() {
    let message = read("[mesh]\nlisten = \"0.0.0.0:7400\"\n", &[]).unwrap_err().to_string();
    assert!(message.contains("mesh.advertise"), "{message}");
    read("[mesh]\nlisten = \"0.0.0.0:7400\"\nadvertise = \"n1.example.org:7400\"\n", &[]).unwrap();
}
