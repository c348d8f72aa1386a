// Package deploy holds the Dockerfile, the Helm chart and the compose files.
//
// Its tests need no container engine. They unpack the image and run it with the settings that Helm and Compose render,
// with each container in its own network namespace. Start reading at engine_test.go. FLOE_TEST_IMAGE names an image
// archive to use instead of building one.
package deploy
