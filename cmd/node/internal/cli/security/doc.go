// Package security has the commands for certificates, tokens, grants and gossip keys.
package security
