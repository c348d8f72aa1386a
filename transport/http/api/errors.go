// Package api defines the JSON types of floe's HTTP API: the requests, the responses, and the error kinds with their
// HTTP statuses and exit codes. The server, the Go client and the command line share it.
//
// Start with [Error] and [Kind], or with the method of package client that you want to call.
package api

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"
)

// LongestTimeout is the largest request timeout that the server accepts.
const LongestTimeout = 10 * time.Minute

// Kind classifies an error for programs. Its values are stable across releases.
type Kind string

// The kinds of error.
const (
	BadRequest     Kind = "bad_request"
	InvalidName    Kind = "invalid_name"
	TooLarge       Kind = "too_large"
	NotFound       Kind = "not_found"
	MethodUnknown  Kind = "method_not_allowed"
	Unauthorized   Kind = "unauthorized"
	Forbidden      Kind = "forbidden"
	TopicExists    Kind = "topic_exists"
	NoSuchTopic    Kind = "no_such_topic"
	LinkExists     Kind = "link_exists"
	NoSuchLink     Kind = "no_such_link"
	Subscribed     Kind = "already_subscribed"
	NoSubscriber   Kind = "no_such_subscriber"
	NoSuchClient   Kind = "no_such_client"
	Limit          Kind = "limit_reached"
	NoSuchCluster  Kind = "no_such_cluster"
	ClusterNamed   Kind = "cluster_named"
	OtherCluster   Kind = "other_cluster"
	InUse          Kind = "in_use"
	Version        Kind = "cluster_version"
	Stale          Kind = "stale_incarnation"
	Membership     Kind = "membership"
	NoSuchNode     Kind = "no_such_node"
	NoSuchMEID     Kind = "no_such_meid"
	TokenExists    Kind = "token_exists"
	NoSuchToken    Kind = "no_such_token"
	NoSuchGrant    Kind = "no_such_grant"
	NoSuchPolicy   Kind = "no_such_policy"
	NoSuchGroup    Kind = "no_such_group"
	QuorumAtRisk   Kind = "would_lose_quorum"
	Changed        Kind = "changed_meanwhile"
	NotBuilt       Kind = "later_version"
	Cancelled      Kind = "cancelled"
	Internal       Kind = "internal"
	UnknownOutcome Kind = "unknown_outcome"
	NoQuorum       Kind = "no_quorum"
	NotReady       Kind = "not_ready"
	NoSpace        Kind = "no_space"
	Timeout        Kind = "timeout"
	Unreachable    Kind = "unreachable"
)

// The exit codes of the floe command.
const (
	ExitDone        = 0
	ExitRefused     = 1
	ExitUsage       = 2
	ExitUnknown     = 3
	ExitUnreachable = 4
	ExitNoSpace     = 5
	// ExitStorage is used by a node that stops because of --on-storage-error=exit.
	ExitStorage = 6
)

// meaning holds the HTTP status and the exit code of a kind.
type meaning struct{ status, exit int }

var meanings = map[Kind]meaning{
	BadRequest:     {http.StatusBadRequest, ExitRefused},
	InvalidName:    {http.StatusBadRequest, ExitRefused},
	TooLarge:       {http.StatusRequestEntityTooLarge, ExitRefused},
	NotFound:       {http.StatusNotFound, ExitRefused},
	MethodUnknown:  {http.StatusMethodNotAllowed, ExitRefused},
	Unauthorized:   {http.StatusUnauthorized, ExitRefused},
	Forbidden:      {http.StatusForbidden, ExitRefused},
	TopicExists:    {http.StatusConflict, ExitRefused},
	NoSuchTopic:    {http.StatusNotFound, ExitRefused},
	LinkExists:     {http.StatusConflict, ExitRefused},
	NoSuchLink:     {http.StatusNotFound, ExitRefused},
	Subscribed:     {http.StatusConflict, ExitRefused},
	NoSubscriber:   {http.StatusNotFound, ExitRefused},
	NoSuchClient:   {http.StatusNotFound, ExitRefused},
	Limit:          {http.StatusConflict, ExitRefused},
	NoSuchCluster:  {http.StatusNotFound, ExitRefused},
	ClusterNamed:   {http.StatusConflict, ExitRefused},
	OtherCluster:   {http.StatusConflict, ExitRefused},
	InUse:          {http.StatusConflict, ExitRefused},
	Version:        {http.StatusConflict, ExitRefused},
	Stale:          {http.StatusConflict, ExitRefused},
	Membership:     {http.StatusConflict, ExitRefused},
	NoSuchNode:     {http.StatusNotFound, ExitRefused},
	TokenExists:    {http.StatusConflict, ExitRefused},
	NoSuchToken:    {http.StatusNotFound, ExitRefused},
	NoSuchGrant:    {http.StatusNotFound, ExitRefused},
	NoSuchPolicy:   {http.StatusNotFound, ExitRefused},
	NoSuchGroup:    {http.StatusNotFound, ExitRefused},
	NoSuchMEID:     {http.StatusNotFound, ExitRefused},
	QuorumAtRisk:   {http.StatusConflict, ExitRefused},
	Changed:        {http.StatusConflict, ExitRefused},
	NotBuilt:       {http.StatusNotImplemented, ExitRefused},
	Cancelled:      {499, ExitRefused}, // the client disconnected, so it never sees this status
	Internal:       {http.StatusInternalServerError, ExitRefused},
	UnknownOutcome: {http.StatusGatewayTimeout, ExitUnknown},
	NoQuorum:       {http.StatusServiceUnavailable, ExitUnreachable},
	NotReady:       {http.StatusServiceUnavailable, ExitUnreachable},
	NoSpace:        {http.StatusInsufficientStorage, ExitNoSpace},
	Timeout:        {http.StatusServiceUnavailable, ExitUnreachable},
	Unreachable:    {http.StatusBadGateway, ExitUnreachable},
}

// Status returns the kind's HTTP status, or 500 if the kind is unknown.
func (k Kind) Status() int { return cmp.Or(meanings[k].status, http.StatusInternalServerError) }

// Exit returns the kind's exit code, or 1 if the kind is unknown.
func (k Kind) Exit() int { return cmp.Or(meanings[k].exit, ExitRefused) }

// Error is an error returned by the API.
type Error struct {
	// Kind is the machine-readable class of the error.
	Kind Kind `json:"kind"`
	// Message is a human-readable description, on one line.
	Message string `json:"message"`
	// Line is the line of the script or file that caused the error, or 0 if there is none.
	Line int `json:"line,omitempty"`
	// Elsewhere is true if this node rejected the request for a local reason, so that another node may accept it.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Cause is set by the Go client if no node responded, and wraps the network errors. It is not part of a response.
	Cause error `json:"-"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, if there is one.
func (e *Error) Unwrap() error { return e.Cause }

// ErrorBody is the body of every response other than 2xx.
type ErrorBody struct {
	Error *Error `json:"error"`
}

// Known reports whether this release defines the kind.
func (k Kind) Known() bool { _, known := meanings[k]; return known }

// Kinds returns all kinds of error, sorted.
func Kinds() []Kind { return slices.Sorted(maps.Keys(meanings)) }
