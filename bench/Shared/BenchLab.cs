using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Lab;
using Trireme.Primitives.Processes;

namespace Trireme.Bench;

/// <summary>A lab, driven through the CLI of the binary under test.</summary>
internal sealed class BenchLab : IAsyncDisposable
{
    private static readonly LabStore s_store = LabStore.Default(TimeProvider.System);

    private readonly ApiClient _client;
    private readonly bool _isTemporary;

    private BenchLab(string binary, string name, bool isTemporary)
    {
        Binary = binary;
        Spec = s_store.Get(name);
        _isTemporary = isTemporary;
        _client = ApiClient.Create(
            Kubeconfig.Load(s_store.KubeconfigOf(name)),
            NullLoggerFactory.Instance,
            TimeProvider.System,
            "bench"
        );
    }

    public string Binary { get; }

    public LabSpec Spec { get; }

    /// <summary>For faults that the CLI does not have.</summary>
    public LabHost Host => new(s_store, Spec, Binary);

    /// <summary>Removed with the lab.</summary>
    public string Folder => s_store.FolderOf(Spec.Name);

    public IApiClient Client => _client;

    /// <summary>Opens an existing lab, which is kept afterwards.</summary>
    public static BenchLab Open(FileInfo binary, string name) => new(binary.FullName, name, isTemporary: false);

    /// <summary>Creates a lab, which is removed afterwards.</summary>
    public static async Task<BenchLab> CreateAsync(
        FileInfo binary,
        int workers,
        CancellationToken cancellationToken,
        params string[] flags
    )
    {
        var name = $"bench-{Environment.ProcessId % 10000}";
        try
        {
            await RunAsync(
                binary.FullName,
                ["up", "--name", name, "--no-egress", "--workers", $"{workers}", .. flags],
                null,
                cancellationToken
            );
            return new BenchLab(binary.FullName, name, isTemporary: true);
        }
        catch
        {
            await RemoveAsync(binary.FullName, name);
            throw;
        }
    }

    public Task<string> TriremeAsync(string[] arguments, CancellationToken cancellationToken) =>
        RunAsync(Binary, [.. arguments, "--name", Spec.Name], null, cancellationToken);

    public string DataOf(LabMachine machine) => s_store.DataOf(Spec.Name, machine.Name);

    public Task<string> LabAsync(string verb, string[] arguments, CancellationToken cancellationToken) =>
        RunAsync(Binary, ["lab", verb, "--name", Spec.Name, .. arguments], null, cancellationToken);

    public Task<string> KubectlAsync(string[] arguments, string? input, CancellationToken cancellationToken) =>
        RunAsync(
            "kubectl",
            [
                "--kubeconfig",
                s_store.KubeconfigOf(Spec.Name),
                "--cache-dir",
                Path.Combine(Folder, "cache"),
                .. arguments,
            ],
            input,
            cancellationToken
        );

    /// <summary>The pods of the default namespace that are not terminating.</summary>
    public async Task<List<Pod>> PodsAsync(string selector, CancellationToken cancellationToken)
    {
        var pods = await Client.ListAsync<Pod>("default", new() { LabelSelector = selector }, cancellationToken);
        return [.. pods.Items.Where(pod => pod.Metadata.DeletionTimestamp is null)];
    }

    /// <summary>Waits until every etcd member, API server and node is healthy, and returns etcd's leader.</summary>
    public async Task<LabMachine> AwaitHealthyAsync(CancellationToken cancellationToken)
    {
        var servers = Spec.Machines.Count(machine => machine.Server);
        JsonElement status = default;
        await Wait.UntilAsync("the cluster is healthy", IsHealthyAsync, cancellationToken);
        return Spec.Machine(With("members", "leader")[0].GetProperty("machine").GetString()!);

        async Task<bool> IsHealthyAsync()
        {
            status = JsonElement.Parse(
                await RunAsync(Binary, ["status", "--name", Spec.Name, "-o", "json"], null, cancellationToken)
            );
            return With("members", "healthy").Count == Spec.Machines.Count(machine => machine.Server || machine.Witness)
                && With("members", "leader").Count == 1
                && With("apiServers", "ready").Count == servers
                && With("nodes", "ready").Count == Spec.Nodes.Count();
        }

        List<JsonElement> With(string list, string flag) =>
            status.GetProperty(list) is { ValueKind: JsonValueKind.Array } items
                ? [.. items.EnumerateArray().Where(item => item.GetProperty(flag).GetBoolean())]
                : [];
    }

    /// <summary>Waits for three renewals of a node's Lease, which a restarted controller manager must see.</summary>
    public Task AwaitHeartbeatsAsync(string node, CancellationToken cancellationToken)
    {
        HashSet<DateTimeOffset?> seen = [];
        return Wait.UntilAsync(
            $"{node} renews its Lease",
            async () =>
            {
                seen.Add((await Client.GetAsync<Lease>("kube-node-lease", node, cancellationToken)).Spec?.RenewTime);
                return seen.Count > 3;
            },
            cancellationToken
        );
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        if (!_isTemporary)
        {
            return;
        }

        try
        {
            var logs = Directory.CreateTempSubdirectory("trireme-bench-").FullName;
            foreach (var machine in Spec.Machines)
            {
                await RunAsync(
                    "cp",
                    ["-rT", Path.Combine(DataOf(machine), "logs"), Path.Combine(logs, machine.Name)],
                    null,
                    CancellationToken.None
                );
            }

            Console.Error.WriteLine($"Machine logs are in {logs}");
        }
        finally
        {
            await RemoveAsync(Binary, Spec.Name);
        }
    }

    private static Task<string> RemoveAsync(string binary, string name) =>
        RunAsync(binary, ["down", "--name", name], null, CancellationToken.None);

    private static async Task<string> RunAsync(
        string program,
        string[] arguments,
        string? input,
        CancellationToken cancellationToken
    )
    {
        var result = await new ChildProcess(program, arguments, TimeSpan.FromMinutes(20)) { Input = input }.RunAsync(
            cancellationToken
        );
        return result.Succeeded
            ? result.Output
            : throw new LabException($"{program} {string.Join(' ', arguments)}: {result.Error}");
    }
}
