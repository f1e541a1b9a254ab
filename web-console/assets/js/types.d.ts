// The console's responses, as far as the page reads them. Times are milliseconds since 1970, and 0
// for never. Not served: only the type check reads this file. The namespaces `collector` and
// `documents` are generated from the .proto files.

type State =
  | "refused"
  | "failing"
  | "idle"
  | "unconfirmed"
  | "silent"
  | "contained"
  | "unknown"
  | "never_seen"
  | "new"
  | "absent"
  | "active"
  | "enrolled"
  | "revoked"
  | "retired";
type Protection =
  "not_enrolled" | "plaintext" | "past_ward" | "all_but_last_metre" | "all_the_way" | "not_known";
/** The fields that the page names. It shows further ones as device-fields.js lists them. */
type Field =
  | "vendor"
  | "model"
  | "other_names"
  | "kind"
  | "serial"
  | "software_version"
  | "mac"
  | "owner"
  | "criticality"
  | "contact"
  | "asset_number"
  | "operating_system"
  | "end_of_support";
type Source = "none" | "declared" | "class" | "observed";
type Security = "encrypted" | "last_metre" | "unprotected" | "refused";
type Tone = "bad" | "warn" | "info" | "good" | "plain";

interface Status {
  now_ms: number;
  is_observed: boolean;
  is_read_only: boolean;
  notices: string[];
  stale: [number, string | null] | null;
  cluster_outage: [number, string] | null;
}

/** One page. `Data` is what the console answers for it. */
interface Page<Data extends { status: Status } = any> {
  title: string;
  element: HTMLElement;
  load(): Promise<Data>;
  show(data: Data): void;
  /** Shows more than fits a screen, if the page has more. */
  setPrinting?(isPrinting: boolean): void;
  /** Called when a request has failed or is late, so that what is shown may no longer hold. */
  setOutdated?(): void;
}

interface Row {
  id: string;
  what: string;
  what_source: Source;
  kind: string;
  kind_source: Source;
  state: State;
  is_new: boolean;
  place: string;
  criticality: string;
  criticality_source: Source;
  contact: string;
  gateway: string;
  address: string;
  seen_by: string;
  first_seen_ms: number;
  last_seen_ms: number;
  peers: Peer[];
  talks_to: string;
  protection: Protection;
  last_metre: "cable" | "network" | null;
  protection_note: string;
  declared: Record<Field, string>;
  class: documents.Class | null;
  profile: Partial<Record<Field, string>> | null;
  fingerprint_warning: string;
  identity_notes: string[];
  observed: collector.ObservedDevice | null;
  observed_version: string;
  differences: Field[];
  hosts: collector.Host[];
  routes: { service: string; edge: string; listen: string; from: string[]; server: string }[];
  reverse_routes?: {
    service: string;
    listeners: Record<string, string>;
    from: string[];
    target: string;
  }[];
  absences: { period_ms: { start: number; end: number }; reason: string }[];
  containment: { level: string; services: string[]; case_id: string; by: string } | null;
  is_order_unconfirmed: boolean;
  enrolled_ms: number;
  revisions: { device: number; document: number; class: number; profile: number };
}

interface Diagnosis {
  cause: string;
  why: string;
  advice: string;
  status: { state: "good" | "bad" | "unknown" };
}
interface AdvisedCommand {
  before: string;
  command: string;
  after: string;
  task: { action: string; service?: string | null };
}
interface DiagnosedRow extends Row {
  diagnosis: Diagnosis;
}

interface Peer {
  name: string;
  device_port: number | null;
  protocol: string;
  first_seen_ms: number;
  last_seen_ms: number;
  protection: Protection;
  refused: boolean;
  conversation: Conversation | null;
}

interface Conversation extends collector.Conversation {
  id: collector.ConversationId;
}

type Counts = Record<
  "devices" | "refused" | "failing" | "silent" | "contained" | "new" | "unknown",
  number
>;

interface Attention {
  kind: string;
  urgent: boolean;
  message: string;
  title: string | null;
  noun: string | null;
  count: number;
  rows: DiagnosedRow[];
}

interface GraphNode {
  kind:
    | "device"
    | "area"
    | "unknown"
    | "bypassing"
    | "edge"
    | "core"
    | "no_tunnel"
    | "service"
    | "outside"
    | "bus";
  name: string | null;
  members: number;
  detail: string;
  area: string;
  counts: Counts;
  has_fault: boolean;
}

interface GraphLink {
  from: number;
  to: number;
  security: Security;
  conversations: number;
  bytes_24h: number;
}

interface Graph {
  nodes: GraphNode[];
  links: GraphLink[];
}

interface OverviewData {
  failed_routes: SystemItem[];
  backups: { state: "good" | "warning" | "unknown" | "bad"; details: string[] } | null;
  delivery: { state: "unused" | "good" | "warning" | "unknown" | "bad"; details: string[] } | null;
  findings: collector.FindingTotals | null;
  status: Status;
  totals: Counts;
  protections: Partial<Record<Protection, number>>;
  attention: Attention[];
  areas: [string, Counts][];
  graph: Graph;
}

/** One page of a list. */
interface Rows<T> {
  matching: number;
  offset: number;
  rows: T[];
}

type Buttons = Record<
  "contain" | "release" | "revoke" | "edit" | "decide" | "change_feeds",
  boolean
>;

interface RatedRow extends DiagnosedRow {
  worst: { rating: string; is_open: boolean; number: number } | null;
  is_checked: boolean;
  support: string | null;
}

interface TableData extends Rows<RatedRow> {
  buttons: Buttons;
  status: Status;
  total: number;
  filter_values: Record<string, string[]>;
}

interface Series extends collector.TrafficSeries {
  conversation: collector.ConversationId;
}

interface DeviceData {
  status: Status;
  now_ms: number;
  is_observed: boolean;
  row: Row;
  comparison: { field: Field; declared: string; observed: string; differs: boolean }[];
  advice_steps: (string | AdvisedCommand)[];
  facts: collector.ObservedFact[];
  certificates: (collector.ObservedCertificate & { certificate: collector.CertificateSeen })[];
  events: collector.Event[];
  diagnosis: Diagnosis;
  history: { hours: Series[]; days: Series[]; gaps: collector.Event[] } | null;
  without_payloads_at: string[];
  has_former_archive: boolean;
  pending: { gateway: string; remaining_ms: number }[] | null;
  statement?: string;
  orders: { time_ms: number; action: string; by: string; case: string }[] | null;
  warnings: string[];
  findings: Finding[] | null;
  buttons: Buttons;
  may_read_audit: boolean;
  siblings: number;
  controls: {
    segments: { name: string; address: string; mode: Mode; is_left_out: boolean }[] | null;
    firewall: { state: string; message: string } | null;
    switch: { state: string; message: string } | null;
    firmware: {
      is_approved: boolean | null;
      why: string;
      images: { version: string; why: string }[];
    } | null;
    routes:
      { service: string; rules: [string, string[]][]; audit: { summary: string } | null }[] | null;
  };
}

type Mode = "audit" | "enforce";
type SegmentsFailure = { status: Status; failure: string };
type SegmentsData = SegmentList | SegmentsFailure;
type SegmentData = Segment | SegmentsFailure;

interface SegmentList {
  status: Status;
  is_observed: boolean;
  segments: ({ name: string; mode: Mode; firewall: string; networks: string[] } & Record<
    "devices" | "left_out" | "unseen" | "blocked" | "errors",
    number
  >)[];
  without_segment: { network: string; devices: number; models: Record<string, number> }[];
}

interface Segment {
  status: Status;
  is_observed: boolean;
  segment: documents.Segment & { written_ms: number; author: string };
  /** What each of its entries permits. */
  permits: string[];
  not_seen: string;
  check: {
    name: string;
    mode: Mode;
    firewall: string;
    observed_days: number;
    blocked: Rows<Blocked>;
  } & Record<
    "devices" | "life_support" | "left_out" | "unseen" | "errors" | "warnings" | "evidence",
    string[]
  >;
}

interface Blocked extends Record<"direction" | "transport" | "peer", string> {
  port: number;
  devices: string[];
  life_support: string[];
  last_seen_ms: number;
  answered: boolean | null;
  passed_firewall: boolean;
  is_left_out: boolean;
}

interface Preview {
  row: Row;
  impact: { needs_confirmation: boolean; sentences: string[] } | null;
  needs_approval: boolean;
  is_denied: boolean;
}
