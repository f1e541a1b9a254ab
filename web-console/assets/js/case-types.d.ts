// The responses about cases; see types.d.ts.

type CaseState = "failed" | "open" | "unknown" | "skipped" | "done" | "passed";
type CaseHead = { id: string; title?: string | null; is_drill: boolean; closed_ms: number };
type CaseSummary = CaseHead &
  Record<"deadlines_ms" | "follow_ups_ms", Record<string, number>> & {
    has_lead: boolean;
    device_count: number;
    findings: { number: number }[];
  };
type CasesData = { status: Status; cases: CaseSummary[]; is_summary: boolean };

interface CaseStep extends Record<"id" | "phase" | "text" | "role" | "detail", string> {
  is_check: boolean;
  state: CaseState;
  due_ms: number | null;
  devices: { device: string; state: CaseState; detail: string }[];
}

interface CaseData extends CaseHead, Record<"opened_ms" | "aware_ms" | "now_ms", number> {
  status: Status;
  buttons: Buttons;
  findings: Finding[];
  devices: Record<string, unknown>;
  roles: Record<string, string>;
  team: { name: string; duty: string; people: { name: string; phone: string }[] }[];
  steps: CaseStep[];
  warnings: string[];
}

interface TimelineData extends Record<"omitted" | "read_ms", number> {
  lines: { time_ms: number; source: string; who: string; device: string; text: string }[];
  gaps: string[];
  times: [string, string][];
}

type Proposal = Record<"devices" | "notices" | "services" | "warnings", string[]> &
  Record<"unnamed" | "left_out", Record<string, string>> & {
    is_drill: boolean;
    level: string;
    digest?: string;
  };
type Ordered = Record<"device" | "progress" | "detail", string>;
type Contained = Proposal & { orders: Ordered[]; elapsed_ms: number };

type Released = Record<"observed" | "ended" | "warnings", string[]> &
  Record<"held" | "left_out", Record<string, string>> & { unrecorded: string | null };

interface Closed {
  warnings: string[];
  orders: Record<"remaining" | "failed", Record<string, string>> | null;
}
