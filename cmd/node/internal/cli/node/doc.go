// Package node has the commands that run and configure a node. It also reads the environment and the configuration file
// for all other commands, because a client finds its node in that node's file.
package node
