# A member's own network, router and floating IP. Another project uses the same range.

data "openstack_networking_network_v2" "public" {
  external = true
}

resource "openstack_networking_network_v2" "office" {
  name = "office"
}

resource "openstack_networking_subnet_v2" "office" {
  network_id = openstack_networking_network_v2.office.id
  cidr       = "192.168.10.0/24"
}

resource "openstack_networking_router_v2" "office" {
  name                = "office"
  external_network_id = data.openstack_networking_network_v2.public.id
}

resource "openstack_networking_router_interface_v2" "office" {
  router_id = openstack_networking_router_v2.office.id
  subnet_id = openstack_networking_subnet_v2.office.id
}

resource "openstack_compute_instance_v2" "desk" {
  name      = "desk"
  image_id  = data.openstack_images_image_v2.release.id
  flavor_id = data.openstack_compute_flavor_v2.small.id

  network {
    uuid = openstack_networking_subnet_v2.office.network_id
  }
}

data "openstack_networking_port_v2" "desk" {
  device_id  = openstack_compute_instance_v2.desk.id
  network_id = openstack_networking_network_v2.office.id
}

resource "openstack_networking_floatingip_v2" "desk" {
  pool       = data.openstack_networking_network_v2.public.name
  port_id    = data.openstack_networking_port_v2.desk.id
  depends_on = [openstack_networking_router_interface_v2.office]
}

# An RBAC policy shares this network with the member's project.
data "openstack_networking_network_v2" "partners" {
  name = "partners"
}

resource "openstack_networking_port_v2" "partner" {
  network_id = data.openstack_networking_network_v2.partners.id
}
