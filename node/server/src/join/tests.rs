//! Tests that a machine joins a running site with a token, over real sockets.

use std::net::{TcpListener, UdpSocket};
use std::path::Path;
use std::time::Duration;

use mucura_admin_api::calls::nodes::{AdmitNode, CreateJoinToken};
use mucura_admin_api::calls::site::GetStatus;
use mucura_admin_api::is_ready;
use mucura_member::{NodeDir, machine_fingerprint};
use mucura_mesh::SocketFactory;
use mucura_runtime::Runtime;
use tokio::time::{Instant, sleep};

use super::join;
use crate::admin_client::admin_client;
use crate::config::{Environment, RootKey, Settings};
use crate::found::{NodePlan, drives_of, found_site, node_record};

fn plan(dir: &Path, name: &str) -> NodePlan {
    let tcp = || TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let mut settings = Settings::default();
    settings.mesh.listen = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    settings.s3.listen = tcp();
    settings.admin.listen = tcp();
    settings.health.listen = tcp();
    settings.storage.drives = vec!["drive1".into()];
    NodePlan { name: name.to_owned(), dir: dir.join(name), settings }
}

fn read_settings(dir: &NodeDir) -> Settings {
    let text = std::fs::read_to_string(dir.config()).unwrap();
    Settings::read(&text, &dir.config(), &Environment::default()).unwrap()
}

async fn wait_until_ready(settings: &Settings) {
    let health = format!("http://{}", settings.health.listen);
    let end = Instant::now() + Duration::from_secs(60);
    while !is_ready(&health).await {
        assert!(Instant::now() < end, "the node is not ready");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_lets_one_machine_in_which_then_votes() {
    let top = tempfile::tempdir().unwrap();
    let runtime = Runtime::real(8);
    let root = RootKey::new("root", "root-secret").unwrap();
    let first = plan(top.path(), "first");
    let founded = found_site(&runtime, "test", &root, std::slice::from_ref(&first)).await.unwrap();
    assert!(founded.recovery_files.iter().all(|path| path.exists()));
    let again = found_site(&runtime, "test", &root, std::slice::from_ref(&first)).await.unwrap_err();
    assert!(format!("{again:#}").contains("already"), "{again:#}");

    let settings = read_settings(&NodeDir::at(&first.dir));
    let admin = settings.admin.url.clone();
    let environment = Environment::default();
    let one = crate::serve::serve(settings, runtime.clone(), &environment, false, None);
    let (second, third) = (plan(top.path(), "second"), plan(top.path(), "third"));
    let two = async {
        wait_until_ready(&first.settings).await;
        let machine = machine_fingerprint(&runtime, &NodeDir::at(&second.dir)).await.unwrap();
        let create = CreateJoinToken { minutes: None, machine: Some(machine) };
        let created = admin_client(vec![admin.clone()], &root).call(&create).await.unwrap();
        let first_token = created.token;
        let nodes =
            async || admin_client(vec![admin.clone()], &root).call(&GetStatus {}).await.unwrap().nodes.len();
        std::fs::create_dir_all(&second.dir).unwrap();
        std::fs::write(second.dir.join("drive1"), "a file where the drive should be").unwrap();
        join(&runtime, &first_token, &second, |_| panic!("it is admitted"))
            .await
            .expect_err("the drive cannot be formatted");
        assert_eq!(nodes().await, 1, "a join that fails leaves no node");
        std::fs::remove_file(second.dir.join("drive1")).unwrap();
        // The site lets the machine in, but the machine is cut off before it has written down the answer.
        let (sockets, dir) = (SocketFactory::udp(), NodeDir::at(&second.dir));
        let drives = drives_of(&second).unwrap();
        let record = node_record(&second);
        mucura_member::join(&runtime, &sockets, &first_token, record, &dir, &drives, |_| {}).await.unwrap();
        let joined = join(&runtime, &first_token, &second, |_| panic!("it is admitted")).await.unwrap();
        assert_eq!((joined.node.0, joined.site_name.as_str()), (2, "test"));
        assert_eq!(nodes().await, 2);
        // The token was used. The third machine is told so once it is admitted.
        let waits = |fingerprint: &str| {
            let (admin, root, machine) = (admin.clone(), root.clone(), fingerprint.to_owned());
            tokio::spawn(async move {
                admin_client(vec![admin.clone()], &root).call(&AdmitNode { machine }).await
            });
        };
        let refused = join(&runtime, &first_token, &third, waits).await.err().unwrap();
        assert!(format!("{refused:#}").contains("already used"), "{refused:#}");
        let forged = first_token.replace(&first_token[40..44], "AAAA");
        assert!(join(&runtime, &forged, &third, |_| {}).await.is_err());
        assert!(!third.dir.join("node.toml").exists());

        let dir = NodeDir::at(&second.dir);
        assert_eq!(RootKey::load(&runtime, &dir.root_key(), &Environment::default()).await.unwrap(), root);
        let settings = read_settings(&dir);
        let second_admin = settings.admin.url.clone();
        let environment = Environment::default();
        let serve = crate::serve::serve(settings, runtime.clone(), &environment, false, None);
        let voted = async {
            let end = Instant::now() + Duration::from_secs(60);
            loop {
                wait_until_ready(&second.settings).await;
                let status = admin_client(vec![second_admin.clone()], &root).call(&GetStatus {}).await;
                if status.is_ok_and(|status| {
                    let log = status.nodes.get(1).and_then(|second| second.log.as_ref());
                    log.is_some_and(|log| log.voter) && status.placement.drives == 2
                }) {
                    return;
                }
                assert!(Instant::now() < end, "the second node does not vote");
                sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::select! {
            ended = serve => panic!("the second node ended: {ended:?}"),
            () = voted => {}
        }
    };
    tokio::select! {
        ended = one => panic!("the first node ended: {ended:?}"),
        () = two => {}
    }
}
