"""The packages on real Kubernetes and under real systemd, inside namespaces."""
