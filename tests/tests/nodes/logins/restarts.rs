//! A node that has just started, and the way back in.

use hyper_util::rt::TokioIo;
use ticketrail_proto::v1::Right;
use tokio::net::UnixStream;
use tonic::Request;

use super::*;
use crate::support::{Cluster, allow, endpoint};

/// Stops all nodes, and starts the first one, which then has no leader.
async fn start_one_again(cluster: &mut Cluster) {
    (0..3).for_each(|place| cluster.ask_to_stop(place));
    for place in 0..3 {
        cluster.stopped(place).await.unwrap();
    }
    cluster.start_again(0).await;
    let answers = async || who(&cluster.anonymous().channel(0)).await.is_ok();
    until("its first answer", answers).await;
}

async fn status(user: &crate::support::User) -> Result<v1::GetClusterResponse, Status> {
    let answer = user.cluster(0).get_cluster(v1::GetClusterRequest {}).await;
    answer.map(tonic::Response::into_inner)
}

#[tokio::test]
async fn a_restarted_node_without_a_leader_stays_closed_and_tells_its_users_its_status() {
    let mut cluster = Cluster::start(3).await;
    let ada = cluster.user("ada", &[allow(Right::Admin, "")]).await;
    let close = v1::DeleteUserRequest {
        name: "anonymous".to_owned(),
    };
    ada.users(0).delete_user(close).await.unwrap();
    let file = cluster.folder_of(0).join("open-to");
    until("the file", async || file.exists()).await;
    start_one_again(&mut cluster).await;
    refused(status(&cluster.anonymous()).await, Reason::NoLeader);
    assert_eq!(status(&ada).await.unwrap().answering_node_id, 1);
    let mut list = Request::new(v1::ListQueuesRequest::default());
    list.set_timeout(Duration::from_secs(2));
    let answer = cluster.anonymous().topology(0).list_queues(list).await;
    assert!(answer.is_err());
}

#[tokio::test]
async fn a_restarted_node_of_an_open_cluster_tells_its_status_without_a_leader() {
    let mut cluster = Cluster::start(3).await;
    start_one_again(&mut cluster).await;
    let seen = status(&cluster.anonymous()).await.unwrap();
    assert_eq!(seen.openness.unwrap().anonymous_rights.len(), 7);
}

#[tokio::test]
async fn the_first_user_does_not_come_back_with_a_restart() {
    let mut cluster = Cluster::start_closed(1).await;
    let ada = cluster.user("ada", &[allow(Right::Admin, "")]).await;
    let delete = v1::DeleteUserRequest {
        name: "admin".to_owned(),
    };
    ada.users(0).delete_user(delete).await.unwrap();
    cluster.stop(0).await.unwrap();
    cluster.start_again(0).await;
    cluster.serving().await;
    assert_eq!(name(&ada.channel(0)).await, "ada");
    refused(who(&cluster.channel(0)).await, Reason::NotLoggedIn);
}

#[tokio::test]
async fn the_owner_of_the_data_folder_gets_back_in_without_a_restart() {
    let mut cluster = Cluster::start_closed(1).await;
    let path = cluster.folder_of(0).join("admin.sock");
    let to = path.clone();
    let socket = endpoint("socket").connect_with_connector_lazy(tower::service_fn(move |_| {
        let to = to.clone();
        async move { UnixStream::connect(to).await.map(TokioIo::new) }
    }));
    let mut users = UserServiceClient::new(socket);
    let request = new_secret("admin", Kind::Token(true), None);
    let token = users.add_secret(request).await.unwrap().into_inner().token;
    assert_eq!(name(&cluster.with_token(&token).channel(0)).await, "admin");
    let audit = users.list_audit_entries(v1::ListAuditEntriesRequest::default());
    let last = audit.await.unwrap().into_inner().entries.remove(0);
    assert_eq!(
        (&*last.action, &*last.address),
        ("AddSecret", "admin socket")
    );
    cluster.stop(0).await.unwrap();
    assert!(!path.exists());
}
