// The responses about findings, advisories and the report; see types.d.ts.

type FindingState = "open" | "accepted" | "not_affected" | "resolved";

interface Finding {
  number: number;
  rule: string;
  title: string;
  severity: string;
  worst: string;
  why: string;
  remedy: string;
  advisory: {
    id: string;
    title: string;
    publisher: string;
    url: string;
    vulnerabilities: Vulnerability[];
  } | null;
  state: FindingState;
  open_devices: number;
  accepted_devices: number;
  open_life_support_devices: number;
  since_ms: number;
  accepted_until_ms: number;
}

interface Vulnerability {
  id: string;
  title: string;
  cwe: string;
  cvss: number | null;
  cvss_vector: string;
  epss: number | null;
  known_exploited: boolean;
}

interface FindingTotals {
  devices: number;
  unmatched_devices: number;
  missing_sources: string[];
  stale_sources: string[];
  open_findings: Record<string, number>;
  ending_findings: number;
  advisories: number;
}

interface FindingsData extends Rows<Finding> {
  status: Status;
  totals: FindingTotals | null;
  rules: string[];
  ending: Rows<Finding>;
  warnings: string[];
  read_ms: number;
  failure: string | null;
}

interface Product {
  vendor: string;
  model: string;
  version: string;
}

interface Occurrence extends Product {
  device_id: string;
  criticality: string;
  state: FindingState;
  why: string;
  entry: string;
  decision: {
    outcome: string;
    until_ms: number;
    owner: string;
    reason: string;
    author: string;
  } | null;
  patch: { state: string; due: string; work_order: string; note: string } | null;
  location: string;
  seen: string;
}

interface DeviceGroup extends Product {
  state: FindingState;
  has_decision: boolean;
  count: number;
}

interface FindingData {
  status: Status;
  finding: Finding;
  seen: string;
  devices: Rows<Occurrence>;
  groups: DeviceGroup[];
  history: {
    time_ms: number;
    kind: string;
    message: string;
    count: number;
    device_ids: string[];
  }[];
  older: number | null;
  warnings: string[];
  buttons: Buttons;
}

interface Advisory {
  id: string;
  title: string;
  url: string;
  updated_ms: number;
  namespace: string;
  withdrawn: boolean;
  cvss: number | null;
  known_exploited: boolean;
  findings: Rows<Finding>;
}

interface Feed {
  name: string;
  kind: string;
  origin: string;
  content: {
    advisories: number;
    newest_advisory_ms: number;
    kev_ms: number | null;
    epss_ms: number | null;
  } | null;
  last_success_ms: number;
  error: string;
  remarks: { file: string; message: string }[];
  all_remarks: number;
  missing_files: number;
  state: string;
  state_reason: string;
}

interface AdvisoriesData extends Rows<Advisory> {
  status: Status;
  feeds: Feed[];
  warnings: string[];
  has_findings: boolean;
}

interface ReportText {
  strong: string;
  rest: string;
  tone: string;
}

interface ReportTable {
  columns: { title: string; percent: number; is_number: boolean }[];
  rows: ReportText[][];
}

type ReportShape = { x: number; y: number; tone: string } & (
  | { kind: "rect"; width: number; height: number }
  | { kind: "label"; text: string; size: number; is_bold: boolean; is_centred: boolean }
);

interface ReportDrawing {
  width: number;
  height: number;
  description: string;
  shapes: ReportShape[];
}

type ReportBlock =
  | { kind: "paragraph"; value: ReportText }
  | { kind: "numbered" | "bullets"; value: ReportText[] }
  | { kind: "table"; value: ReportTable }
  | { kind: "drawing"; value: ReportDrawing };

interface ReportData {
  month: string;
  document: {
    title: string;
    subtitle: string;
    summary: ReportText;
    sections: { title: string; period: string; blocks: ReportBlock[] }[];
    footer: string;
  };
}
