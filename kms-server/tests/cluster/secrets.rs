//! Values and versions of secrets, through real clients.

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::{CharacterClass, PasswordRules, SECRET_BYTES_MAX};

use crate::harness::Cluster;
use crate::recovery::{reason, rotated};

/// Lets everybody who can have the action read every secret.
pub(crate) const ALL_READ: &str =
    r#"@id("all-read") permit (principal, action == Ward::Action::"ReadSecret", resource);"#;

pub(crate) async fn read(
    client: &Client,
    name: &str,
    version: Option<u32>,
) -> Result<Vec<u8>, Reason> {
    let read = client.read_secret(name, version, "ticket 4711").await;
    let value = read.map(|read| read.value.expose().to_vec());
    value.map_err(|error| error.reason())
}

async fn readable() -> (Cluster, Client) {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    admin.put_policy("all-read", ALL_READ).await.unwrap();
    (cluster, admin)
}

#[tokio::test(flavor = "multi_thread")]
async fn any_bytes_are_returned_exactly_after_a_rotation_of_terms() {
    let (cluster, admin) = readable().await;
    let largest: Vec<u8> = (0..=255).cycle().take(SECRET_BYTES_MAX).collect();
    let values: [&[u8]; 6] = [
        b"a\r\nb\0\n",
        b"\0",
        b"\x80",
        b"a\x80\0",
        &[7; 64],
        &largest,
    ];
    let name = "n".repeat(128);
    for value in values {
        admin.put_secret(&name, value, None).await.unwrap();
    }
    let larger = [&largest[..], b"1"].concat();
    for (name, value) in [("a", &larger[..]), ("a", &[]), ("a//b", &[1])] {
        let refused = admin.put_secret(name, value, None).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument));
    }
    admin.rotate_term().await.unwrap();
    assert!(rotated(&admin).await.rewrapped >= 6);
    for (version, value) in (1..).zip(values) {
        assert_eq!(read(&admin, &name, Some(version)).await.unwrap(), value);
    }
    assert_eq!(read(&admin, &name, None).await.unwrap(), largest);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_that_has_ended_permits_no_reading_although_nothing_was_written_since() {
    let cluster = Cluster::of_one().await;
    let admin = cluster.operator();
    admin.put_secret("a", b"1", None).await.unwrap();
    // A grant that ends before it is stored is refused.
    let ttl = Some(std::time::Duration::from_secs(2));
    admin
        .put_policy_with_warnings("all-read", ALL_READ, ttl)
        .await
        .unwrap();
    let ended_ms = sys::clock::wall_ms() + 2_000;
    crate::harness::eventually("the grant has ended", || async {
        sys::clock::wall_ms() > ended_ms
    })
    .await;
    assert_eq!(read(&admin, "a", None).await, Err(Reason::Denied));
    cluster.stop().await;
}

// Mutation: the oldest version is deleted whether or not it is in use.
#[tokio::test(flavor = "multi_thread")]
async fn rotations_never_delete_the_version_in_use() {
    let (cluster, admin) = readable().await;
    admin.put_secret("a", b"factory", None).await.unwrap();
    for _ in 0..20 {
        admin.rotate_secret("a", None).await.unwrap();
    }
    let secret = admin.describe_secret("a").await.unwrap();
    let retained = secret.versions.iter().map(|it| it.version);
    assert!(retained.eq([1].into_iter().chain(7..=21)));
    assert_eq!(read(&admin, "a", Some(1)).await.unwrap(), b"factory");
    assert_eq!(
        read(&admin, "a", Some(6)).await,
        Err(Reason::ObjectNotFound)
    );
    let deleted = admin.update_secret("a", Some(6), None).await;
    assert_eq!(reason(deleted), Some(Reason::ObjectNotFound));
    let in_use = admin.delete_secret("a", Some(1)).await;
    assert_eq!(reason(in_use), Some(Reason::InvalidArgument));

    admin.update_secret("a", Some(21), None).await.unwrap();
    admin.rotate_secret("a", None).await.unwrap();
    assert_eq!(
        read(&admin, "a", Some(1)).await,
        Err(Reason::ObjectNotFound)
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_leaves_no_sealed_record_and_no_version_is_given_twice() {
    let (cluster, admin) = readable().await;
    let sealed_records = async || {
        admin.rotate_term().await.unwrap();
        rotated(&admin).await.records
    };
    let erase = async || {
        admin.erase_secret("a", &[]).await.unwrap();
        rotated(&admin).await;
    };
    let before = sealed_records().await;
    for value in [b"1", b"2", b"3"] {
        admin.put_secret("a", value, Some("lab")).await.unwrap();
    }
    admin.delete_secret("a", Some(2)).await.unwrap();
    assert_eq!(sealed_records().await, before + 3);
    erase().await;
    assert_eq!(sealed_records().await, before + 2);
    admin.delete_secret("a", None).await.unwrap();
    erase().await;
    assert_eq!(sealed_records().await, before);
    assert_eq!(admin.list_secrets("").await.unwrap(), []);
    assert_eq!(read(&admin, "a", None).await, Err(Reason::ObjectNotFound));
    let rotation = admin.rotate_secret("a", None).await;
    assert_eq!(reason(rotation), Some(Reason::ObjectNotFound));

    let again = admin.put_secret("a", b"4", None).await.unwrap();
    assert_eq!((again.version, &*again.secret.owner), (4, "admin"));
    assert_eq!(
        read(&admin, "a", Some(1)).await,
        Err(Reason::ObjectNotFound)
    );
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_uses_the_stored_rules_and_impossible_rules_are_refused() {
    let (cluster, admin) = readable().await;
    let pin = PasswordRules::pin();
    admin.generate_secret("a", Some(&pin), None).await.unwrap();
    admin.put_secret("a", b"1234", None).await.unwrap();
    admin.rotate_secret("a", None).await.unwrap();
    let value = read(&admin, "a", None).await.unwrap();
    assert!(value.len() == 6 && value.iter().all(u8::is_ascii_digit));

    let mistakes: [fn(&mut PasswordRules); 6] = [
        |rules| rules.length = 3,
        |rules| rules.length = u32::MAX,
        |rules| rules.excluded = "012345678".into(),
        |rules| rules.required = vec![CharacterClass::Upper],
        |rules| rules.symbols = "ü".into(),
        |rules| rules.letter_first = true,
    ];
    for mistake in mistakes {
        let mut rules = pin.clone();
        mistake(&mut rules);
        let refused = admin.rotate_secret("a", Some(&rules)).await;
        assert_eq!(reason(refused), Some(Reason::InvalidArgument), "{rules:?}");
    }
    assert_eq!(admin.describe_secret("a").await.unwrap().rules, Some(pin));
    cluster.stop().await;
}
