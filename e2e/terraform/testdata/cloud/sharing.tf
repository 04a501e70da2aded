# A network that only the project shop may use, with a range from a subnet pool.

resource "openstack_networking_addressscope_v2" "company" {
  name = "company"
}

resource "openstack_networking_subnetpool_v2" "company" {
  name              = "company"
  address_scope_id  = openstack_networking_addressscope_v2.company.id
  prefixes          = ["10.128.0.0/16"]
  default_prefixlen = 26
}

resource "openstack_networking_network_v2" "partners" {
  name = "partners"
}

resource "openstack_networking_subnet_v2" "partners" {
  network_id    = openstack_networking_network_v2.partners.id
  subnetpool_id = openstack_networking_subnetpool_v2.company.id
}

resource "openstack_networking_rbac_policy_v2" "partners" {
  action        = "access_as_shared"
  object_type   = "network"
  object_id     = openstack_networking_network_v2.partners.id
  target_tenant = openstack_identity_project_v3.shop.id
}

resource "openstack_networking_address_group_v2" "offices" {
  name      = "offices"
  addresses = ["198.51.100.0/24", "192.0.2.7/32"]
}

resource "openstack_networking_secgroup_rule_v2" "offices" {
  security_group_id       = openstack_networking_secgroup_v2.app.id
  direction               = "ingress"
  ethertype               = "IPv4"
  remote_address_group_id = openstack_networking_address_group_v2.offices.id
}
