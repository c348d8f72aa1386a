// Package deploy holds the Dockerfile, the Helm chart and the compose files.
//
// Its tests need no container engine. They unpack the image and run it with what Helm and Compose render, each
// container in a network namespace of its own. FLOE_TEST_IMAGE names an archive to use instead of building one.
package deploy
