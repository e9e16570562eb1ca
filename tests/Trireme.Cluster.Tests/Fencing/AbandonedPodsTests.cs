using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Cluster.Fencing;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Fencing;

public sealed class AbandonedPodsTests : IEventRecorder, IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly List<string?> _reported = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _reported.Add(regarding.Metadata.Uid);

    [Theory]
    [InlineData("Unknown")]
    [InlineData("True")]
    public async Task Only_pods_that_leave_a_silent_node_with_their_volumes_are_killed(string ready)
    {
        _api.Seed(
            new Node
            {
                Metadata = new() { Name = "n1" },
                Status = new() { Conditions = [new() { Type = "Ready", Status = ready }] },
            }
        );
        string?[] leaving = [Run("evicted"), Run("removed")];
        Run("staying");
        Run("foreign", "disks.example.com");
        HashSet<string?> killed = [];
        var abandoned = new AbandonedPods("n1", _api, killed.Add, this, NullLogger.Instance);
        await abandoned.StepAsync(hasComponentProblem: false, Token);
        Assert.Empty(_api.Requests);
        await abandoned.StepAsync(hasComponentProblem: true, Token);

        await _api.DeleteAsync<Pod>("default", "evicted", null, Token);
        await _api.DeleteAsync<Pod>("default", "foreign", null, Token);
        _api.Remove<Pod>("default", "removed");
        await abandoned.StepAsync(hasComponentProblem: true, Token);

        Assert.Equal(ready == "Unknown" ? leaving : [], _reported);
        Assert.True(killed.SetEquals(_reported));
    }

    private string? Run(string name, string driver = ReplicatedStorage.Driver)
    {
        _api.Seed(
            new PersistentVolume
            {
                Metadata = new() { Name = name },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "1Gi" },
                    Csi = new() { Driver = driver, VolumeHandle = name },
                },
            }
        );
        _api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = new()
                {
                    VolumeName = name,
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = new() { ["storage"] = "1Gi" } },
                },
            }
        );
        var spec = new PodSpec
        {
            NodeName = "n1",
            Containers = [new() { Name = "db", Image = "db" }],
            Volumes =
            [
                new()
                {
                    Name = "data",
                    PersistentVolumeClaim = new() { ClaimName = name },
                },
            ],
        };
        return _api.Seed(
            new Pod
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = spec,
            }
        ).Metadata.Uid;
    }
}
