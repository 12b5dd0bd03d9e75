apiVersion: v2
name: borealis
description: A region of Borealis, a self-hosted Amazon Aurora for PostgreSQL and MySQL
type: application
version: 0.4.0
appVersion: 0.4.0
# For appArmorProfile.
kubeVersion: '>=1.30.0-0'
