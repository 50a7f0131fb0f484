//! The signatures are those of Amazon's test suite for Signature Version 4. `tests/sqs` has signatures made by botocore.

use http::Request;
use http::request::Parts;
use jiff::{SignedDuration, Timestamp};
use ticketrail_broker::Signature::{self, Outdated, Unreadable, Valid, Wrong};

use super::claim::{Claim, region};
use super::verifier::Signatures;

const SECRET: &str = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";
const GET_VANILLA: &str = "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31";
const PRESIGNED: &str = "GET /?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIDEXAMPLE%2F20150830%2Fus-east-1%2Fservice%2Faws4_request\
    &X-Amz-Date=20150830T123600Z&X-Amz-SignedHeaders=host&X-Amz-Expires=3600\
    &X-Amz-Signature=e93c787ed7f371d5c6b165c1b38ede9550f4dce4144713e844b25b7192d3865d\nHost:example.amazonaws.com";

/// The text of a request of the suite. `start` has its first line and any further headers, `more` the names of these.
fn signed(start: &str, more: &str, signature: &str) -> String {
    format!(
        "{start}\nHost:example.amazonaws.com\nX-Amz-Date:20150830T123600Z\nAuthorization:AWS4-HMAC-SHA256 \
         Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, SignedHeaders=host;{more}x-amz-date, Signature={signature}"
    )
}

fn head(text: &str) -> Parts {
    let mut lines = text.lines();
    let (method, uri) = lines.next().unwrap().split_once(' ').unwrap();
    let request = Request::builder().method(method).uri(uri);
    let headers = lines.map(|line| line.split_once(':').unwrap());
    let request = headers.fold(request, |request, (name, value)| {
        request.header(name, value)
    });
    request.body(()).unwrap().into_parts().0
}

fn verdict(verifier: &Signatures, text: &str, body: &str, age_s: i64) -> Signature {
    let now =
        "2015-08-30T12:36:00Z".parse::<Timestamp>().unwrap() + SignedDuration::from_secs(age_s);
    let head = head(text);
    let claim = Claim::read(&head).unwrap();
    let verified = verifier.verify(
        &claim,
        (&head, body.as_bytes()),
        || Some(SECRET.to_owned()),
        now,
    );
    verified.map_or_else(|fault| fault.signature, |()| Valid)
}

#[test]
fn the_requests_of_amazons_suite_are_accepted_with_their_own_body_only() {
    let form = signed(
        "POST /\nContent-Type:application/x-www-form-urlencoded\nContent-Length:13\n\
         x-amz-content-sha256:9095672bbd1f56dfc5b65f3e153adc8731a4a654192329106275f4c7b24d0b6e",
        "x-amz-content-sha256;",
        "d3875051da38690788ef43de4db0d8f280229d82040bfac253562e56c3f20e0b",
    );
    let form = form.replace("=host;", "=content-length;content-type;host;");
    #[rustfmt::skip]
    let without_body = [
        ("GET /", "", GET_VANILLA),
        ("GET /example1/example2/../..", "", GET_VANILLA),
        ("GET //example//", "", "9a624bd73a37c9a373b5312afbebe7a714a789de108f0bdfe846570885f57e84"),
        ("GET /./example", "", "ef75d96142cf21edca26f06005da7988e4f8dc83a165a80865db7089db637ec5"),
        ("GET /?Param-3=Value3&Param=Value2&%E1%88%B4=Value1", "", "371d3713e185cc334048618a97f809c9ffe339c62934c032af5a0e595648fcac"),
        ("GET /?%e1%88%b4=bar", "", "2cdec8eed098649ff3a119c94853b13c643bcf08f8b0a1d91e12c9027818dd04"),
        ("POST /?Param1=value1", "", "28038455d6de14eafc1f9222cf5aa6f1a96197d7deb8263271d420d138af7f11"),
        ("GET /\nMy-Header1: value1\nMy-Header2: \"a   b   c\"", "my-header1;my-header2;", "acc3ed3afb60bb290fc8d2dd0098b9911fcaa05412b367055dee359757a9c736"),
        ("GET /\nMy-Header1:value2\nMy-Header1:value2\nMy-Header1:value1", "my-header1;", "c9d5ea9f3f72853aea855b47ea873832890dbdd183b4468f858259531a5138ea"),
    ];
    let requests =
        without_body.map(|(start, more, signature)| (signed(start, more, signature), ""));
    let others = [(form, "Param1=value1"), (PRESIGNED.to_owned(), "")];
    let verifier = Signatures::new(None);
    for (request, body) in requests.into_iter().chain(others) {
        assert_eq!(verdict(&verifier, &request, body, 0), Valid, "{request}");
        assert_eq!(verdict(&verifier, &request, "Param1=value2", 0), Wrong);
        assert_eq!(region(&head(&request)), Some("us-east-1"));
    }
}

#[test]
fn a_signature_holds_for_15_minutes_and_a_presigned_url_until_it_expires() {
    let (verifier, vanilla) = (Signatures::new(None), signed("GET /", "", GET_VANILLA));
    for (request, last_s) in [(vanilla.as_str(), 900), (PRESIGNED, 3_600)] {
        let found =
            [-901, -900, last_s, last_s + 1].map(|age_s| verdict(&verifier, request, "", age_s));
        assert_eq!(found, [Outdated, Valid, Valid, Outdated]);
    }
}

#[test]
fn no_part_of_a_request_can_be_changed() {
    let (verifier, vanilla) = (Signatures::new(None), signed("GET /", "", GET_VANILLA));
    for (request, from, to, expected) in [
        (vanilla.as_str(), "GET /", "POST /", Wrong),
        (&vanilla, "GET /", "GET /jobs", Wrong),
        (&vanilla, "GET /", "GET /?Action=PurgeQueue", Wrong),
        (&vanilla, "Host:example", "Host:other", Wrong),
        (&vanilla, "us-east-1", "us-east-2", Wrong),
        (&vanilla, "123600Z", "123601Z", Wrong),
        (&vanilla, GET_VANILLA, "", Wrong),
        (
            &vanilla,
            "GET /",
            "GET /\nX-Amz-Target:AmazonSQS.PurgeQueue",
            Unreadable,
        ),
        (&vanilla, "HMAC", "ECDSA-P256", Unreadable),
        (&vanilla, "/20150830/", "/20150829/", Unreadable),
        (&vanilla, "/service/", "/", Unreadable),
        (&vanilla, "123600Z", "noon", Unreadable),
        (&vanilla, "=host;", "=", Unreadable),
        (&vanilla, "=host;", "=host;host;", Unreadable),
        (PRESIGNED, "=3600", "=7200", Wrong),
        (PRESIGNED, "=3600", "=604801", Unreadable),
        (PRESIGNED, "&X-Amz-Expires=3600", "", Unreadable),
    ] {
        assert_eq!(verdict(&verifier, request, "", 0), Valid);
        let changed = request.replace(from, to);
        assert_eq!(verdict(&verifier, &changed, "", 0), expected, "{changed}");
    }
}

#[test]
fn a_proxy_may_change_the_host_and_remove_the_path_of_the_public_url() {
    let proxied = |signature| {
        signed("GET /", "", signature).replace("Host:example.amazonaws.com", "Host:node-1:9324")
    };
    let behind = |url, request: &str| verdict(&Signatures::new(url), request, "", 0);
    let vanilla = proxied(GET_VANILLA);
    assert_eq!(behind(None, &vanilla), Wrong);
    assert_eq!(
        behind(
            None,
            &format!("{vanilla}\nX-Forwarded-Host:example.amazonaws.com, inner")
        ),
        Valid
    );
    assert_eq!(
        behind(Some("https://example.amazonaws.com"), &vanilla),
        Valid
    );
    // These were signed for the paths `/example/` and `/example`.
    for signature in [
        "9a624bd73a37c9a373b5312afbebe7a714a789de108f0bdfe846570885f57e84",
        "ef75d96142cf21edca26f06005da7988e4f8dc83a165a80865db7089db637ec5",
    ] {
        assert_eq!(
            behind(
                Some("https://example.amazonaws.com/example"),
                &proxied(signature)
            ),
            Valid
        );
    }
}
