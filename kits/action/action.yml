name: Set up Coracle
description: Puts the program coracle into PATH, for Kubernetes clusters in tests.

inputs:
  base:
    description: URL or directory with the files of a release. Give either this or `binary`.
  binary:
    description: Path of a program that an earlier step has built or fetched.
  envtest:
    description: With `api`, `cleanup` or `cluster`, envtest starts Coracle at that level in later steps.

outputs:
  path:
    description: Path of the installed program.
    value: ${{ steps.install.outputs.path }}

runs:
  using: composite
  steps:
    - id: install
      shell: bash
      env:
        BASE: ${{ inputs.base }}
        BINARY: ${{ inputs.binary }}
        ENVTEST: ${{ inputs.envtest }}
      run: '"$GITHUB_ACTION_PATH/install"'
