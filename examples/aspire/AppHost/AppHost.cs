using Trireme.Testing.Aspire;

var builder = DistributedApplication.CreateBuilder(args);
var k8s = builder.AddTrireme("k8s", new() { Manifests = ["../../operator/deploy.yaml"], Nodes = 1 });
builder.AddDotnetProject("operator", "../Operator").WithReference(k8s).WaitFor(k8s);
builder.Build().Run();
