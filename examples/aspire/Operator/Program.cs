using k8s;
using Operator;

// It knows nothing of Trireme: here KUBECONFIG leads to the app host's cluster, and in a pod the same line finds the pod's.
await new WebsiteOperator(new Kubernetes(KubernetesClientConfiguration.BuildDefaultConfig())).RunAsync(CancellationToken.None);
