# A server whose resource names none of the protections that an operator gives it.

terraform {
  required_providers {
    openstack = {
      source = "terraform-provider-openstack/openstack"
    }
  }
}

provider "openstack" {
  cloud = "kilonova"
}

variable "role" {}

resource "openstack_images_image_v2" "release" {
  name             = "release"
  local_file_path  = "main.tf" # A simulated guest boots from anything.
  container_format = "bare"
  disk_format      = "raw"
}

resource "openstack_compute_flavor_v2" "small" {
  name      = "small"
  ram       = 64
  vcpus     = 1
  disk      = 1
  is_public = true
}

resource "openstack_compute_instance_v2" "db" {
  name         = "db"
  image_id     = openstack_images_image_v2.release.id
  flavor_id    = openstack_compute_flavor_v2.small.id
  network_mode = "none"
  metadata     = { (var.role) = "yes" }
  tags         = [var.role]
}
