// Package member has the commands that list, add, drain and remove the nodes of a cluster.
package member
