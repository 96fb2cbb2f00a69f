apiVersion: v2
name: helios
description: A PostgreSQL-compatible, vector-aware, sharded SQL database
type: application
version: 0.1.0
kubeVersion: ">=1.27.0-0"
