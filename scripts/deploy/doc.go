// Package deploy holds the Dockerfile, the Helm chart and the compose files, and tests them and the Vagrantfile on real
// engines.
//
// The steps docker, kubernetes and vagrant of scripts/soak run those tests. Each runs the commands of a page in docs
// while an Ice client counts lost events. Unless the user names an engine, the test reruns itself under the script
// isolate and starts one there. FLOE_TEST_IMAGE names an image archive to use instead of building one.
package deploy
