apiVersion: v2
name: wiber
description: A messaging server with durable, replicated topics that works with NATS clients
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
keywords: [messaging, nats, jetstream, raft]
