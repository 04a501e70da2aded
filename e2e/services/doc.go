// Package services tests OpenStack's Heat and Trove on top of Kilonova, with real guests. They run
// from Debian's packages on one more host of the lab, with MariaDB and RabbitMQ. The tests set that
// host up with the commands of the manual, so they also test the manual. The package has only tests.
//
// "make heat" and "make trove" run them. They need root, and a Debian mirror the first time.
package services
