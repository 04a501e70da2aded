// Package cloudconfig finds a client's credentials and endpoints as openstacksdk does: in clouds.yaml
// with its secure.yaml and clouds-public.yaml, or in OS_* variables. Gophercloud's own reader knows
// only some of the forms that people's files have.
package cloudconfig
