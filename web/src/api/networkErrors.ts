// Neutron's and Octavia's refusals of the UI's forms, and what the UI says in their place.

export const networkErrors: [RegExp, string][] = [
  [/^(?:Invalid input for \w+(?:\. Reason)?|Validation failure|Bad \w+ request): /, ""],
  [
    /^Invalid input for field\/attribute (?:allowed_cidrs|address)\. Value: ('.*')\. .*/,
    "$1 is not an address or a range.",
  ],
  [
    /^(".*") in allowed_cidrs is not a prefix of the virtual IP's version/,
    "$1 is not of the load balancer's IP version",
  ],
  [/^Invalid CIDR (.*) given as IP prefix/, "$1 is not an address or a range"],
  [/^Security group rule already exists\. .*/, "The group already has this rule."],
  [/^Invalid ethertype (\w+) for protocol (\S+)\.$/, "The protocol $2 does not work with $1 addresses."],
  [/^Requested subnet with cidr: (\S+) for network: \S+ overlaps/, "The range $1 overlaps"],
  [/^(The allocation pool \S+) spans beyond the subnet cidr/, "$1 is not within"],
  [
    /^Invalid format for routes: .* the nexthop is not connected with router$/,
    "The next hop is on none of the router's subnets.",
  ],
  [/^Invalid format for routes: .* the nexthop is used by router$/, "The next hop is the router itself."],
  [/^Invalid format for routes: .*?, the (.*)/, "The $1."],
  [
    /^\{.*\} needs a CIDR as destination .*/,
    "Give a range as the destination, and an address as the next hop.",
  ],
  [/\bnexthop\b/, "next hop"],
  [
    /^Another member on this pool is already using ip (\S+) on protocol_port/,
    "The pool already has the member $1 with the port",
  ],
  [
    /^A duplicate port forwarding entry with the same (.*) already exists.*/,
    "Another port forwarding has the same $1.",
  ],
  [
    /^Cannot create port forwarding to .* using fixed IP (\S+), as that port .*/,
    "$1 has a floating IP of its own.",
  ],
  [
    /^Cannot associate floating IP to port \S+ because it already has a Port Forwarding binding/,
    "That address already gets forwarded ports",
  ],
  [
    /^External network (\S+) is not reachable from subnet .*/,
    "No router connects that address to the external network $1.",
  ],
];
