// The responses for the dialogs of routes, imports and approvals; see types.d.ts.

interface StoredRoute {
  service: string;
  edge: string;
  listen: string;
  from: string[];
  revision: number;
}

interface RouteChoices {
  services: { name: string; protocol: string; upstream: string }[];
  edges: string[];
  routes: StoredRoute[];
  shares_address_with: string | null;
}

interface RouteAnswer {
  is_in_force: boolean;
  enrolled: number;
  applied: string[];
  pending: string[];
  errors: { gateway: string; message: string }[];
  outdated_connections: { open: number; ended: number; unknown_at: string[] };
  warnings: string[];
}

interface ImportedRow extends Record<"device" | "outcome" | "problem" | "note", string> {
  line: number;
  matched_by: string;
  changes: { field: Field; before: string; after: string }[];
  not_as_observed: { field: Field; before: string; after: string }[];
  left_out: { field: Field; problem: string }[];
  lowers_life_support: boolean;
}

interface ListedValue extends Record<"column" | "value" | "meaning" | "question", string> {
  rows: number;
  meanings: string[];
}

interface ImportAnswer {
  values: ListedValue[];
  columns: { name: string; target: string; implied: string | null; example: string }[];
  rows: ImportedRow[];
  not_in_file: string[];
  account: string[];
  digest: string;
  warnings: string[];
  failure: string | null;
}

interface ListedApproval extends Record<"id" | "sentence" | "resource" | "proposer", string> {
  approver: string | null;
  expires_ms: number;
  is_own: boolean;
  can_complete: boolean;
  is_outdated: boolean;
  obstacle: string | null;
}

interface ShownApproval extends ListedApproval {
  request_name: string;
  target_revision: number;
  fields: string[];
  effects: string[];
  bound_operator: string | null;
  digest: string;
}

interface ListedModel {
  title: string;
  profile: Partial<Record<Field, string>>;
  revision: number;
  devices: number;
}

interface ModelsData extends Rows<ListedModel> {
  status: Status;
  buttons: Buttons;
}

interface ImportedModels {
  changed: string[];
  replaced: { model: string; field: Field; before: string; after: string }[];
  account: string[];
  digest: string;
}
