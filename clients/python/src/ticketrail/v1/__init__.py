"""The messages and services of the protos. `clients/generate` writes this folder."""
