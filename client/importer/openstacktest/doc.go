// Package openstacktest is an OpenStack cloud in memory, from which tests move projects.
//
// It has the parts of Keystone, Nova, Cinder, Glance, Neutron and Octavia that a move uses, for the
// releases from Zed to 2025.2. It follows upstream's source, and not Kilonova's client: each
// comment names the file and the function that it follows. Change a behaviour only after reading
// that source.
//
// Every login is an administrator's, in the project admin. Lists have one page, images have no MD5
// checksum, and no quota is enforced. A request for anything else that is missing fails the test.
//
// All methods may be called while requests are served. Images in qcow2 need qemu-img.
package openstacktest
