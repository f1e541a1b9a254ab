// The responses about findings, advisories and the report; see types.d.ts.

type FindingState = "open" | "accepted" | "not_affected" | "resolved";

interface Finding extends collector.Finding {
  state: FindingState;
  plain_title?: string;
  weakness?: string;
}

interface LocatedFinding extends Finding {
  device_ids: string[];
  areas: Rows<[string, number]>;
  models: Rows<string>;
}

interface FindingsData extends Rows<LocatedFinding> {
  selectable: number[];
  assignees: string[];
  own_name: string;
  buttons: Buttons;
  has_devices: boolean;
  areas: string[];
  status: Status;
  totals: collector.FindingTotals | null;
  rules: string[];
  ending: Rows<Finding>;
  warnings: string[];
  read_ms: number;
  failure: string | null;
}

type Product = Pick<collector.Occurrence, "vendor" | "model" | "version">;

interface Occurrence extends collector.Occurrence {
  state: FindingState;
  declared_version: string;
  current_version: string;
  seen: string;
}

interface DeviceGroup extends Product {
  state: FindingState;
  why: string;
  has_decision: boolean;
  count: number;
}

interface SelectedFinding {
  finding: Finding;
  seen: string;
  groups: DeviceGroup[];
  products: string[];
  is_foreign?: boolean;
}

interface FindingData extends SelectedFinding {
  status: Status;
  devices: Rows<Occurrence>;
  unconfirmed_ends: number;
  own_name: string;
  history: {
    time_ms: number;
    kind: string;
    message: string;
    count: number;
    device_ids: string[];
  }[];
  older: number | null;
  has_new_version: boolean;
  has_kev: boolean;
  warnings: string[];
  buttons: Buttons;
}

interface Advisory extends collector.StoredAdvisory {
  findings: Rows<Finding>;
}

interface Feed extends collector.Feed {
  all_remarks: number;
}

interface FeedsData {
  status: Status;
  feeds: Feed[];
  warnings: string[];
  buttons: Buttons;
}

interface StandingAnswer extends Record<"id" | "reason" | "author", string> {
  product: { vendor: string; name: string };
  models: number;
  written_ms: number;
}

interface StandingData {
  status: Status;
  answers: StandingAnswer[];
  buttons: Buttons;
}

interface AdvisoriesData extends Rows<Advisory> {
  status: Status;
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
