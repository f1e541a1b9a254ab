//! Which data keys a reader requests, and what it makes of refusals and damaged side-cars.

use common::error::Result;
use common::reason::Reason;
use envelope::segment::{SideCar, side_car_name};

use super::fixture::{Draft, Folder, Kms, V2, get, objects, payload};
use crate::reader::keys::unwrap_each;
use crate::reader::{Filter, ObjectInfo, ObjectOpener};

/// Two rounds of records of so many devices, each with its own key.
fn monitors(devices: u64) -> Draft {
    let mut draft = Draft::new(V2, 0);
    for at_ms in 0..2 * devices {
        draft.record(&format!("mon-{}", at_ms % devices), at_ms);
    }
    draft
}

fn folder_of(draft: &Draft) -> Folder {
    let folder = Folder::new();
    folder.write(1, draft);
    folder
}

/// Prefetches and opens objects. Returns the reasons of those that fail.
async fn read(opener: &mut ObjectOpener<'_, Kms>, objects: &[ObjectInfo]) -> Result<Vec<Reason>> {
    opener.prefetch(&Vec::from_iter(objects)).await?;

    let mut failures = Vec::new();
    for object in objects {
        let mut bytes = Vec::new();
        match opener.open(object, &mut bytes).await {
            Ok(_) => assert_eq!(bytes, payload(object.time_ms())),
            Err(error) => failures.push(error.reason()),
        }
    }
    Ok(failures)
}

#[tokio::test]
async fn a_prefetch_requests_each_key_once_and_remembers_a_refusal_while_it_is_needed() {
    let folder = folder_of(&monitors(300));
    let archive = folder.archive();
    let listed = objects(&archive);
    let kms = Kms::refusing("mon-7", Reason::Denied);
    let mut opener = archive.opener(&kms);

    for _ in 0..2 {
        assert_eq!(
            read(&mut opener, &listed).await.unwrap(),
            [Reason::Denied; 2]
        );
    }
    assert_eq!(kms.take_requests(), [256, 44]);

    read(&mut opener, &listed[..1]).await.unwrap();
    read(&mut opener, &listed).await.unwrap();
    assert_eq!(kms.take_requests(), [1]);
}

#[tokio::test]
async fn an_outage_fails_a_prefetch_and_a_quota_only_the_objects_beyond_it() {
    let folder = folder_of(&monitors(3));
    let archive = folder.archive();
    let listed = objects(&archive);

    let absent = Kms::refusing("mon-2", Reason::Unavailable);
    let failed = read(&mut archive.opener(&absent), &listed).await;
    assert_eq!(failed.unwrap_err().reason(), Reason::Unavailable);

    let limited = Kms::refusing("mon-2", Reason::Quota);
    let failures = read(&mut archive.opener(&limited), &listed).await;
    assert_eq!(failures.unwrap(), [Reason::Quota; 2]);

    let (_, report) = archive.verify_all(&limited, |_, _| false).await.unwrap();
    assert_eq!((report.opened, report.failed), (2, 0));
    assert_eq!(report.stopped.unwrap().reason(), Reason::Quota);
}

#[tokio::test]
async fn single_requests_stop_at_an_outage_and_not_at_a_refusal() {
    let keys = monitors(4).keys;
    for (reason, requests) in [(Reason::Denied, 4), (Reason::Unavailable, 2)] {
        let kms = Kms::refusing("mon-1", reason);
        let results = unwrap_each(&kms, &keys).await.unwrap();
        assert_eq!((results.len(), kms.take_requests().len()), (4, requests));
    }
}

#[tokio::test]
async fn a_check_requests_keys_in_batches_and_only_those_of_its_device() {
    let folder = folder_of(&monitors(300));
    let archive = folder.archive();
    let kms = Kms::refusing("mon-7", Reason::KeyDisabled);

    let (_, report) = archive.verify_all(&kms, |_, _| false).await.unwrap();
    assert_eq!((report.opened, report.withheld, report.failed), (598, 2, 0));
    assert_eq!(kms.take_requests(), [256, 44]);

    let device = Some("mon-1".to_owned());
    let report = archive.verify(Filter { device }, &kms).await.unwrap();
    assert_eq!((report.opened, kms.take_requests()), (2, vec![1]));
}

#[tokio::test]
async fn records_of_a_lost_key_are_explained_with_their_key_version() {
    let folder = folder_of(&monitors(2));
    let archive = folder.archive();
    let kms = Kms::refusing("mon-1", Reason::KeyNotFound);

    let checked = archive.verify_all(&kms, |object, _| object.key_version.is_some());
    let (_, report) = checked.await.unwrap();
    assert_eq!((report.failed, report.failures.len()), (2, 0));
}

#[tokio::test]
async fn a_cut_side_car_opens_what_it_can_and_fails_checks_and_exports() {
    let folder = folder_of(&monitors(2));
    let archive = folder.archive();
    let listed = objects(&archive);
    folder.edit(&side_car_name(1), |bytes| bytes.truncate(bytes.len() - 1));

    assert_eq!(
        get(&archive, listed[0].object_id).await.unwrap(),
        payload(0)
    );
    let lost = get(&archive, listed[1].object_id).await.unwrap_err();
    assert!(lost.message().contains(&side_car_name(1)), "{lost}");

    let kms = Kms::default();
    let (structure, report) = archive.verify_all(&kms, |_, _| false).await.unwrap();
    assert_eq!((structure.keyless, report.opened), (4, 0));
    let exported = archive.export(&Filter::default(), &folder.path("copy"));
    assert!(exported.unwrap().damage.is_some());
}

#[test]
fn an_export_reports_a_key_that_an_intact_side_car_lacks() {
    let folder = folder_of(&monitors(2));
    folder.edit(&side_car_name(1), |bytes| {
        let mut side_car = SideCar::decode(bytes).unwrap();
        side_car.keys.pop();
        *bytes = side_car.encode();
    });

    let archive = folder.archive();
    let exported = archive.export(&Filter::default(), &folder.path("copy"));
    let exported = exported.unwrap();
    assert_eq!((exported.keys.len(), exported.damaged), (1, 1));

    let damage = exported.damage.unwrap();
    assert!(damage.message().contains(&side_car_name(1)), "{damage}");
}
