// The responses for the page System, the search and a device's history; see types.d.ts.

interface SystemItem {
  name: string;
  state: "good" | "bad" | "warning" | "pending" | "unknown" | "unused";
  text: string;
  device: string | null;
}

type SystemSection =
  | "nodes"
  | "gateways"
  | "routes"
  | "network"
  | "disks"
  | "backups"
  | "seals"
  | "kmip"
  | "siem"
  | "versions";

interface SystemData extends Record<SystemSection, SystemItem[]> {
  status: Status;
  warnings: { id: string; text: string; remedy: string; accepted: boolean }[] | null;
}

interface ListedKey {
  name: string;
  version: number;
  created_ms: number;
  is_enabled: boolean;
  due_ms: number;
  is_overdue: boolean;
}

interface KeysData {
  keys: Rows<ListedKey>;
  may_rotate: boolean;
}

interface ListedSeal {
  name: string;
  kind: string;
  proved_ms: number;
  is_pending: boolean;
}

interface KmipObject {
  id: string;
  kind: string;
  state: string;
  names: string[];
  created_ms: number;
  created_by: string;
  last_use_ms: number | null;
  destruction: { by: string; destroyed_ms: number; erasable_ms: number } | null;
}

interface KmipData {
  scopes: { name: string; live: number; destroyed: number; quota: number }[];
  scope: string | null;
  objects: Rows<KmipObject>;
}

interface SearchData {
  status: Status;
  devices: Rows<Row>;
  areas: Rows<[string, number]>;
  findings: Rows<LocatedFinding>;
  has_findings: boolean;
}

interface DeviceHistory {
  read_ms: number;
  entries: {
    time_ms: number;
    who: string;
    account: string;
    what: string;
    outcome: string;
    count: number;
  }[];
  gaps: string[];
}
