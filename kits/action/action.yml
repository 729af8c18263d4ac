name: Set up Coracle
description: Puts the program coracle into PATH, and creates a cluster from the inputs of helm/kind-action.

inputs:
  base:
    description: URL or directory with the files of a release. Give either this or `binary`.
  binary:
    description: Path of a program that an earlier step has built or fetched.
  envtest:
    description: With `api`, `cleanup` or `cluster`, envtest starts Coracle at that level in later steps.
  prepare_runner:
    description: With `true`, uses sudo to set up what real pods need. That is the default only on GitHub's own runners.

  # Those of helm/kind-action. They have no defaults here, since any one of them asks for a cluster.
  install_only:
    description: With `true`, only puts `kind` into PATH. With `false`, creates a cluster without any other input.
  cluster_name:
    description: Name of the cluster, `chart-testing` by default.
  config:
    description: Path of kind's configuration file, or of a coracle.yaml.
  kubeconfig:
    description: Path of the kubeconfig that gets the context.
  node_image:
    description: kind's node image, of which only the version of Kubernetes counts.
  wait:
    description: Accepted. The step always waits until the cluster is ready.
  verbosity:
    description: Accepted. `coracle logs` has the details.
  registry:
    description: With `true`, the cluster serves an image registry.
  registry_port:
    description: Port of the registry, 5000 by default.
  ignore_failed_clean:
    description: With `true`, the job does not fail if the cluster cannot be deleted at its end.
  cloud_provider:
    description: Only `false` is accepted.
  version:
    description: No effect. The version is that of `base` or `binary`.
  kubectl_version:
    description: No effect. Later steps use the runner's kubectl.
  registry_image:
    description: No effect. The registry is built in.
  registry_name:
    description: No effect. The registry is at localhost.
  registry_enable_delete:
    description: No effect. Images can always be deleted.

outputs:
  path:
    description: Path of the installed program.
  LOCAL_REGISTRY:
    description: Host and port of the registry.

runs:
  using: node24
  main: main.cjs
  post: post.cjs
