// Package health judges how well each disk is protected: what the loss of its host or of the cluster
// would cost, and what has failed or is not set up. A server is as protected as its least protected disk.
//
// It decides nothing about data itself. It asks View.Copies which copies are good, View.BackupsOfServer
// and View.BackupsOfVolume which backups count, and View.PlanReturn what the replacement of a host would
// do. Where it cannot tell, it promises less. The status, the cluster check, incidents, metrics and mail
// all show its results, and judge nothing themselves.
//
// A Judge reads one view, and is not safe for concurrent use.
package health
