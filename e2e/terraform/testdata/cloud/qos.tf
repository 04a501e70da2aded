resource "openstack_networking_qos_policy_v2" "limited" {
  name        = "limited"
  description = var.about.text
  tags        = var.about.tags
}

resource "openstack_networking_qos_bandwidth_limit_rule_v2" "limited" {
  qos_policy_id = openstack_networking_qos_policy_v2.limited.id
  max_kbps      = 10000 * var.gigabytes
}

resource "openstack_networking_qos_dscp_marking_rule_v2" "limited" {
  qos_policy_id = openstack_networking_qos_policy_v2.limited.id
  dscp_mark     = 26
}

data "openstack_networking_qos_policy_v2" "limited" {
  name = openstack_networking_qos_policy_v2.limited.name
  tags = ["kept"]
}

data "openstack_networking_qos_bandwidth_limit_rule_v2" "limited" {
  qos_policy_id = openstack_networking_qos_policy_v2.limited.id
  max_kbps      = openstack_networking_qos_bandwidth_limit_rule_v2.limited.max_kbps
}
