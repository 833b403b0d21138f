// Package validate tests the deployment files: the Kubernetes manifests, the systemd units and the
// Dockerfile. It is a separate module so that users of the library don't inherit its dependencies.
package validate
