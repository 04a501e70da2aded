resource "openstack_networking_network_v2" "trunked" {
  count = 2
  name  = "trunked-${count.index}"
}

resource "openstack_networking_port_v2" "trunked" {
  count         = 2
  network_id    = openstack_networking_network_v2.trunked[count.index].id
  qos_policy_id = openstack_networking_qos_policy_v2.limited.id
}

resource "openstack_networking_trunk_v2" "app" {
  name           = "app"
  description    = var.about.text
  tags           = var.about.tags
  admin_state_up = true
  port_id        = openstack_networking_port_v2.trunked[0].id

  sub_port {
    port_id           = openstack_networking_port_v2.trunked[1].id
    segmentation_type = "vlan"
    segmentation_id   = 100 + var.gigabytes
  }
}

data "openstack_networking_trunk_v2" "app" {
  name = openstack_networking_trunk_v2.app.name
}
