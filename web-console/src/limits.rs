//! Limits and timeouts of the console.

use std::time::Duration;

pub(crate) const CONNECTIONS_MAX: usize = 1024;

/// Those of one address. A browser opens up to six, and a terminal server runs many browsers.
pub(crate) const CONNECTIONS_PER_ADDRESS_MAX: usize = 128;

/// The TLS handshake of a browser.
pub(crate) const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// Waiting for the head of a request, also on an idle connection; and for its body.
pub(crate) const REQUEST_READ_MAX: Duration = Duration::from_secs(20);

/// A connection of this age takes no further request.
pub(crate) const CONNECTION_AGE_MAX: Duration = Duration::from_secs(600);

/// How long it then has to finish its response.
pub(crate) const CONNECTION_DRAIN_MAX: Duration = Duration::from_secs(90);

/// The head of a request. Other services of a domain add their cookies to it.
pub(crate) const HEAD_BYTES_MAX: usize = 64 << 10;

/// The body of a request.
pub(crate) const BODY_BYTES_MAX: usize = 64 << 10;

/// That of an import: a file of 4 MiB in Base64, and its options.
pub(crate) const IMPORT_BODY_BYTES_MAX: usize = 6 << 20;

/// Sessions; one more ends the one that was used least recently.
pub(crate) const SESSIONS_MAX: usize = 2048;

/// Those with a certificate of their own; each holds a connection to the cluster.
pub(crate) const PERSONAL_SESSIONS_MAX: usize = 256;

pub(crate) const SESSIONS_PER_SUBJECT_MAX: usize = 16;

/// How long a printed token can be exchanged for a session.
pub(crate) const TOKEN_AGE_MAX: Duration = Duration::from_secs(600);

/// Logins that wait for the provider; one more ends the oldest.
pub(crate) const PENDING_LOGINS_MAX: usize = 4096;

pub(crate) const PENDING_LOGINS_PER_ADDRESS_MAX: usize = 32;

/// How long a person has to log in at the provider.
pub(crate) const PENDING_LOGIN_AGE_MAX: Duration = Duration::from_secs(600);

/// Logins that are being completed at the provider at once.
pub(crate) const PROVIDER_CALLS_MAX: usize = 16;

/// A session's view of one page is audited again after this time.
pub(crate) const VIEW_RECORD_AGE_MAX: Duration = Duration::from_secs(3600);

/// The pages for which a session remembers that.
pub(crate) const VIEW_RECORDS_MAX: usize = 64;

/// How often the files of the TLS certificate are read again.
pub(crate) const TLS_RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// How often the identity's privileges are checked.
pub(crate) const PRIVILEGES_INTERVAL: Duration = Duration::from_secs(5);

/// The pause between requests for the cluster's status.
pub(crate) const CLUSTER_STATUS_PAUSE: Duration = Duration::from_secs(2);

pub(crate) const CLUSTER_STATUS_WAIT: Duration = Duration::from_secs(8);

/// Nothing is read while no page has made a request for this long.
pub(crate) const UNUSED_AFTER: Duration = Duration::from_secs(150);

/// The shortest pause between reads of the collector.
pub(crate) const OBSERVED_PAUSE_MIN: Duration = Duration::from_secs(2);

/// A slow read makes the pause this many times as long as it took, so that a console occupies only
/// a part of the collector's time.
pub(crate) const OBSERVED_PAUSE_FACTOR: u32 = 10;

pub(crate) const OBSERVED_PAUSE_MAX: Duration = Duration::from_secs(20);

/// Observations of this age are shown as out of date.
pub(crate) const OBSERVED_AGE_MAX: Duration = Duration::from_secs(60);

/// The shortest pause between reads of the cluster's devices, each of which is audited.
pub(crate) const DECLARED_PAUSE_MIN: Duration = Duration::from_millis(500);

/// That pause doubles up to this while changes go on, as during an import.
pub(crate) const DECLARED_PAUSE_MAX: Duration = Duration::from_secs(16);

/// After this time without a change it is the shortest again.
pub(crate) const DECLARED_QUIET_AFTER: Duration = Duration::from_secs(5);

/// The devices are read again after this time if something was pending or missing; it doubles each
/// time that it still is.
pub(crate) const DECLARED_AGE_MIN: Duration = Duration::from_secs(4);

/// Otherwise after this time: no watch reports changes of classes, routes and documents.
pub(crate) const DECLARED_AGE_MAX: Duration = Duration::from_secs(300);

/// Rows of one response; a page that is printed has more than one that is shown.
pub(crate) const TABLE_ROWS_MAX: usize = 2000;

/// Values that one filter offers.
pub(crate) const FILTER_VALUES_MAX: usize = 500;

/// Rows that are shown of one item of attention.
pub(crate) const ATTENTION_ROWS_MAX: usize = 3;

/// Up to so many devices the overview draws each, and above that their locations.
pub(crate) const GRAPH_DEVICES_MAX: usize = 14;

/// Nodes in one column of the overview; the smaller ones share the last.
pub(crate) const GRAPH_NODES_MAX: usize = 12;

/// Archive gaps that are shown of one device.
pub(crate) const GAPS_MAX: u32 = 50;

/// Acceptances that end soon, of which the list of findings reminds one by one.
pub(crate) const REMINDERS_MAX: usize = 3;

/// Changes of a finding that are read for one page of its history.
pub(crate) const HISTORY_CHANGES_MAX: u32 = 500;

/// Devices that are named of one step of a history.
pub(crate) const NAMED_DEVICES_MAX: usize = 3;

/// Findings or devices that one request changes.
pub(crate) const SELECTED_MAX: usize = 500;

/// Models that the list names of one finding.
pub(crate) const FINDING_MODELS_MAX: usize = 3;

/// How often the collector requests a feed, unless it has another interval already.
pub(crate) const FEED_INTERVAL: Duration = Duration::from_hours(6);

/// How long the gateways may take to apply a route before they are shown as pending.
pub(crate) const ROUTE_WAIT: Duration = Duration::from_secs(10);

/// Locations that are named of one finding.
pub(crate) const FINDING_AREAS_MAX: usize = 4;

/// Results of each kind that the search shows.
pub(crate) const SEARCH_ROWS_MAX: usize = 10;

/// Gateways that the page System lists.
pub(crate) const SYSTEM_ITEMS_MAX: usize = 20;

/// How far back a device's history goes.
pub(crate) const DEVICE_HISTORY_DAYS_MAX: u64 = 90;

/// How long the audit logs are searched for it. After 15 s a page counts as out of date.
pub(crate) const DEVICE_HISTORY_WAIT: Duration = Duration::from_secs(12);

/// Such searches at a time.
pub(crate) const DEVICE_HISTORY_READS_MAX: usize = 2;

/// Findings that are named of one advisory.
pub(crate) const ADVISORY_FINDINGS_MAX: usize = 4;

/// Remarks about files that are shown of one feed.
pub(crate) const FEED_REMARKS_MAX: usize = 3;

/// How long a device's page waits for the progress of its containment order.
pub(crate) const PROGRESS_WAIT_MAX: Duration = Duration::from_secs(2);

/// The longest pause between two such queries while firewall rules may be missing.
pub(crate) const PROGRESS_BYPASS_INTERVAL: Duration = Duration::from_secs(15);

/// Orders whose progress is remembered.
pub(crate) const PROGRESS_ORDERS_MAX: usize = 256;

/// How long a read of a case, of its timeline or of the list answers all pages.
pub(crate) const CASE_AGE_MAX: Duration = Duration::from_secs(30);

/// Such reads that are remembered.
pub(crate) const CASE_READS_MAX: usize = 64;

/// The latest lines of a timeline, and the worst devices of a step.
pub(crate) const CASE_ROWS_MAX: usize = 300;

/// How long the orders of a case may take to complete, as on the command line.
pub(crate) const CASE_ORDER_WAIT: Duration = Duration::from_secs(10);

/// The pause after a refused link. Anybody can present one, and each is an audit record.
pub(crate) const LINK_PAUSE: Duration = Duration::from_millis(500);

/// How long the objects of a KMIP scope are waited for. The largest has 200 pages.
pub(crate) const KMIP_LIST_WAIT: Duration = Duration::from_secs(10);
