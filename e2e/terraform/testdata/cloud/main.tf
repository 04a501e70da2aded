# What people keep in such files, of each kind that Kilonova serves. The test gives the variables, and changes them from step to step.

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

variable "image_files" {
  description = "disks of two releases"
  type        = map(string)
}

variable "release" {
  description = "which of the images the web server has"
  default     = "one"
}

variable "size" {
  description = "which of the flavors the web server has"
  default     = "small"
}

variable "web" {
  description = "what is said of the web server"
  type = object({
    name     = optional(string, "web")
    metadata = optional(map(string), { role = "web", tier = "front" })
    tags     = optional(set(string), ["blue"])
    state    = optional(string, "active")
    script   = optional(string, "#!/bin/sh\necho one\n")
  })
  default = {}
}

variable "about" {
  description = "a description and tags, of things that have them"
  type = object({
    text = optional(string, "before")
    tags = optional(set(string), ["old", "kept"])
  })
  default = {}
}

variable "gigabytes" {
  description = "of each volume of its own"
  default     = 1
}

variable "app" {
  description = "settings of the application on the private network"
  type = object({
    active      = optional(number, 0) # the port with the floating IP, and the member with the highest weight
    boot_file   = optional(string, "one.efi")
    health_path = optional(string, "/")
  })
  default = {}
}
