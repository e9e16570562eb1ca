using Trireme.Testing;

namespace Operator;

public sealed class WithCrds() : ClusterFixture(new() { Manifests = [Path.Combine(AppContext.BaseDirectory, "deploy.yaml")] });
