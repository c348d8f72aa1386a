apiVersion: v2
name: floe
description: A highly available replacement for ZeroC IceStorm and the O-RAN route manager (rtmgr)
type: application
version: 0.17.0-dev
