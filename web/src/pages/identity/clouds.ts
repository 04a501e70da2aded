// The clouds.yaml with which kilonova, openstack and Terraform reach this cluster.

import { identity } from "../../api/client";

/** JSON strings are valid in YAML, except for characters that YAML does not allow unescaped. */
function quote(text: string): string {
  const escape = (c: string) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(text).replace(/[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g, escape);
}

export function cloudsYaml(authType: string, auth: Record<string, string>): string {
  return [
    "clouds:",
    "  kilonova:",
    `    auth_type: ${authType}`,
    "    auth:",
    ...Object.entries({ auth_url: location.origin + identity, ...auth }).map(
      ([key, value]) => `      ${key}: ${quote(value)}`,
    ),
    "    region_name: RegionOne",
    "    interface: public",
    "    identity_api_version: 3",
    ...(location.protocol === "https:"
      ? ["    # If your system does not trust the API:", "    # cacert: /path/to/ca.pem"]
      : []),
    "",
  ].join("\n");
}
