// The fields of a device, in the order in which they are shown. The console's server writes this
// module from the table in hospital/inventory.

export const DEVICE_FIELDS: {
  name: Field;
  label: string;
  values: string[];
  is_of_model: boolean;
}[];
