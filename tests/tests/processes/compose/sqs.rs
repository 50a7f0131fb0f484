//! The single node of `deploy/compose.sqs-test.yaml`, as a test suite uses it.

use ticketrail_tests::cluster::{secs, until};
use ticketrail_tests::compose::Project;

use crate::observability::http;

const CREATE: &str = "/?Action=CreateQueue&Version=2012-11-05&QueueName=jobs\
                      &Attribute.1.Name=KmsMasterKeyId&Attribute.1.Value=mine";

pub(super) async fn stands_in_for_amazon(mut project: Project) {
    let address = project.stand_in_for_sqs();
    project.up().await;
    until(
        "the node to be healthy",
        secs(60),
        async || match http::get(&address, "/health").await {
            Ok(answer) if answer.status == 200 => Ok(()),
            Ok(answer) => Err(answer.body),
            Err(error) => Err(error.to_string()),
        },
    )
    .await;
    // The URL has the published port, which the node knows only from the request.
    let answer = http::get(&address, CREATE).await.unwrap();
    let url = format!("<QueueUrl>http://{address}/000000000000/jobs<");
    assert!(answer.body.contains(&url), "{}", answer.body);
    project.down().await;
}
