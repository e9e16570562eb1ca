using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>A machine of the cluster. Servers keep the list on disk, for when the API is down.</summary>
public sealed record KnownMachine(string Name, string Address, bool IsNode = false, bool IsServer = false)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(4);

    /// <summary>All machines that a server can name, from the API and etcd or else from its disk.</summary>
    public static async Task<IReadOnlyList<KnownMachine>> ListAsync(
        MachineDirectory directory,
        MachineConfig config,
        IApiClient client,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var cached = new ListOptions { ResourceVersion = "0" };
        var answers = await Task.WhenAll(
            AskAsync(async stop => Of((await client.ListAsync<Node>(null, cached, stop)).Items)),
            AskAsync(async stop => Of(await EtcdMembers.ListOwnAsync(directory, config, time, stop)))
        );
        var machines = answers.SelectMany(answer => answer ?? []);
        if (answers.Any(answer => answer is null))
        {
            var unnamed = ServerAddresses(KnownEndpoints.Load(directory)).Select(a => new KnownMachine(a, a));
            machines = machines.Concat(Load(directory)).Concat(unnamed);
        }

        return Distinct(machines.Prepend(new(config.Name, config.AdvertiseAddress.ToString())));

        async Task<IEnumerable<KnownMachine>?> AskAsync(Func<CancellationToken, Task<IEnumerable<KnownMachine>>> ask)
        {
            try
            {
                return await Deadline.RunAsync(s_timeout, time, ask, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                return null;
            }
        }
    }

    /// <summary>A server's admin client. It bypasses the local balancer, which stops with the supervisor.</summary>
    public static ApiClient CreateAdminClient(MachineDirectory directory, MachineConfig config, TimeProvider time)
    {
        var others = KnownEndpoints.Load(directory).ApiServerAddresses().Select(server => server.Address);
        Uri[] servers = [.. others.Prepend(config.AdvertiseAddress).Distinct().Select(MachineConfig.ApiServerUrl)];
        var pki = new PkiDirectory(directory.Pki, time, NullLogger.Instance);
        var loggers = NullLoggerFactory.Instance;
        return CertificateClient.Create(pki, ServerCertificates.Admin, servers, "diagnostics", loggers, time);
    }

    /// <summary>The addresses of servers and witnesses.</summary>
    internal static IEnumerable<string> ServerAddresses(KnownEndpoints known) =>
        known
            .ApiServerAddresses()
            .Select(server => server.Address.ToString())
            .Union(known.EtcdServers.Select(url => new Uri(url).IdnHost));

    internal static IEnumerable<KnownMachine> Of(IEnumerable<Node> nodes) =>
        nodes.Select(node => new KnownMachine(
            node.Metadata.Name ?? "",
            node.Status?.Addresses?.FirstOrDefault(address => address.Type == "InternalIP")?.Address ?? "",
            IsNode: true,
            IsServer: node.Metadata.Labels?.ContainsKey(Api.WellKnownLabels.ControlPlane) == true
        ));

    internal static IEnumerable<KnownMachine> Of(IEnumerable<EtcdMember> members) =>
        members.SelectMany(m => m.PeerUrls.Take(1).Select(url => new KnownMachine(m.Describe(), url.IdnHost)));

    internal static void Save(MachineDirectory directory, IEnumerable<KnownMachine> machines) =>
        PrivateFile.Ensure(
            PathIn(directory),
            JsonSerializer.Serialize(Distinct(machines), DiagnosticsJson.Default.KnownMachineArray)
        );

    internal static KnownMachine[] Load(MachineDirectory directory)
    {
        try
        {
            var json = File.ReadAllText(PathIn(directory));
            return JsonSerializer.Deserialize(json, DiagnosticsJson.Default.KnownMachineArray) ?? [];
        }
        catch (Exception error) when (error is IOException or JsonException)
        {
            return [];
        }
    }

    private static KnownMachine[] Distinct(IEnumerable<KnownMachine> machines) =>
        [
            .. machines
                .Where(machine => IPAddress.TryParse(machine.Address, out _))
                .DistinctBy(machine => machine.Name)
                .DistinctBy(machine => machine.Address)
                .OrderBy(machine => machine.Name, StringComparer.Ordinal),
        ];

    private static string PathIn(MachineDirectory directory) => Path.Combine(directory.Root, "machines.json");
}
