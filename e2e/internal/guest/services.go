package guest

import (
	"context"
	_ "embed"
	"slices"
)

const troveRootMiB = 2560

//go:embed trove-setup.sh
var troveSetup string

// BuildTrove is BuildDebian for a guest of Trove. It has the guest agent, Docker, and a container
// image of PostgreSQL 15.
func BuildTrove(ctx context.Context, cacheDir string, progress func(string)) (string, error) {
	packages := slices.Concat(debianPackages, []string{"trove-guestagent", "python3-psycopg2", "docker.io", "apparmor"})
	return system{kind: "trove", release: Debian12, packages: packages, setup: guestSetup + troveSetup, rootMiB: troveRootMiB}.
		image(ctx, cacheDir, progress)
}

// BuildController returns a directory with a Debian 12 in which Heat, Trove, their clients, MariaDB
// and RabbitMQ are installed but not configured. It is cached as BuildDebian's image is, so callers
// must not change it.
func BuildController(ctx context.Context, cacheDir string, progress func(string)) (string, error) {
	return system{kind: "controller", release: Debian12, treeOnly: true, packages: []string{
		"mariadb-server", "rabbitmq-server", "python3-pymysql", "ca-certificates", "netbase", "postgresql-client",
		"heat-api", "heat-engine", "trove-api", "trove-taskmanager", "trove-conductor",
		"python3-openstackclient", "python3-heatclient", "python3-octaviaclient", "python3-troveclient",
	}}.image(ctx, cacheDir, progress)
}
