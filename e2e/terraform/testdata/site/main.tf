# What the administrator of each of two sites provides. Images and flavors have the same IDs at both.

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

resource "openstack_images_image_v2" "debian" {
  name             = "debian"
  image_id         = "7a1e0c52-3f4b-4d6a-9c1d-5b2f8e6a4c10"
  local_file_path  = "main.tf" # A simulated guest boots from anything.
  container_format = "bare"
  disk_format      = "raw"
  visibility       = "public"
}

resource "openstack_compute_flavor_v2" "small" {
  name      = "small"
  flavor_id = "small"
  ram       = 64
  vcpus     = 1
  disk      = 1
  is_public = true
}

resource "openstack_networking_network_v2" "public" {
  name     = "public"
  external = true

  segments {
    network_type     = "flat"
    physical_network = "lan"
  }
}

resource "openstack_networking_subnet_v2" "public" {
  network_id  = openstack_networking_network_v2.public.id
  cidr        = "203.0.113.0/24"
  enable_dhcp = false
}

resource "openstack_compute_keypair_v2" "admin" {
  name       = "admin"
  public_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJXi7qo8cAbPvJ3wQ0aRzQvVqYxG0L6V0F9w0b1rZ8mN story@example.org"
}
