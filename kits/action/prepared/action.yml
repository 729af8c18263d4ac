name: Prepare a Coracle cluster
description: Fills the job's cluster from a backup in the cache, or else runs your commands and keeps a backup there.

inputs:
  key:
    description: Text that changes whenever the commands would prepare another cluster, such as a hash of their files.
    required: true
  run:
    description: Commands for Bash that install and seed the applications. They are skipped if the cache has a backup.
    required: true
  cluster_name:
    description: Name of the running cluster.
    default: chart-testing

outputs:
  restored:
    description: With `true`, the cluster has come from the cache.
    value: ${{ steps.restore.outputs.restored == 'true' }}

runs:
  using: composite
  steps:
    - id: locate
      shell: bash
      run: '"$GITHUB_ACTION_PATH/backup" locate "$CLUSTER" "$KEY"'
      env:
        CLUSTER: ${{ inputs.cluster_name }}
        KEY: ${{ inputs.key }}
    - id: cache
      uses: actions/cache/restore@v6
      with:
        key: ${{ steps.locate.outputs.key }}
        path: ${{ steps.locate.outputs.path }}
    - id: restore
      if: steps.cache.outputs.cache-hit == 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/backup" restore "$CLUSTER"'
      env:
        CLUSTER: ${{ inputs.cluster_name }}
    - if: steps.restore.outputs.restored != 'true'
      shell: bash
      run: ${{ inputs.run }}
    # At once, since the job's tests will change the cluster. An entry of the cache cannot be replaced.
    - id: save
      if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/backup" save "$CLUSTER"'
      env:
        CLUSTER: ${{ inputs.cluster_name }}
    - if: steps.save.outputs.saved == 'true'
      uses: actions/cache/save@v6
      with:
        key: ${{ steps.locate.outputs.key }}
        path: ${{ steps.locate.outputs.path }}
