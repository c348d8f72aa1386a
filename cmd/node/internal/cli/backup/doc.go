// Package backup has the commands that save, restore and recover a cluster's state, and that migrate it from or to
// IceStorm and rtmgr.
package backup
