using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Chaos.Evidence;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Reporting;
using Trireme.Lab;
using Trireme.Primitives;

namespace Trireme.Chaos.Running;

/// <summary>Finds the ways into a cluster, and how its health is seen.</summary>
public static class Subjects
{
    /// <summary>A lab, from its host.</summary>
    public static Subject Of(LabHost lab, ApiClientOptions options, IApiClient client, TimeProvider time)
    {
        var servers = lab.Spec.Machines.Where(m => m.Server).ToList();
        var straight = servers.Select(m => new Entrance(m.Name, options with { Servers = [MachineConfig.ApiServerUrl(IPAddress.Parse(m.Address))] }, m.Name));
        return new Subject($"lab {lab.Spec.Name}", [new("virtual address", options with { Servers = [options.Servers[0]] }, null), .. straight], client, StatusAsync)
        {
            HolderAsync = HolderAsync,
            Processes = () => lab.Spec.Machines.SelectMany(m => lab.Machine(m.Name).Components().Where(c => c.State == "running").Select(c => $"{c.Name} on {m.Name}")),
        };

        // Any server's files may be what a fault has just taken.
        Task<ClusterStatus> StatusAsync(CancellationToken cancellationToken) => new ClusterStatusReader(
            client, servers.Select(m => new MachineDirectory(lab.Machine(m.Name).DataDirectory)).FirstOrDefault(d => File.Exists(d.AdminKubeconfig)), time).ReadAsync(cancellationToken);

        async Task<string?> HolderAsync(CancellationToken cancellationToken)
        {
            foreach (var server in servers.Where(lab.IsOn))
            {
                if ((await lab.Machine(server.Name).TryRunAsync(["ip", "-o", "addr", "show", "to", lab.Spec.Addresses.Virtual], cancellationToken)) is (0, not ""))
                {
                    return server.Name;
                }
            }

            return null;
        }
    }

    /// <summary>Any other cluster. Its servers are entrances of their own where they answer from here.</summary>
    /// <param name="name">For people.</param>
    /// <param name="directory">Of a server of Trireme, if this machine is one.</param>
    /// <param name="options">As its kubeconfig has them.</param>
    /// <param name="client">Made of those.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    public static async Task<Subject> OfAsync(string name, MachineDirectory? directory, ApiClientOptions options, IApiClient client, TimeProvider time, CancellationToken cancellationToken)
    {
        var reader = new ClusterStatusReader(client, directory, time);
        var status = await reader.ReadAsync(cancellationToken);
        var given = options.Servers[0];

        // Credentials go to an address that the cluster names only where a certificate proves whose it is.
        var addresses = options.InsecureSkipTlsVerify || given.Scheme != Uri.UriSchemeHttps ? [] : status.ApiServers.Select(s => IPEndPoint.Parse(s.Address)).Where(a => a.ToString() != given.Authority);
        var straight = await Task.WhenAll(addresses.Select(async address =>
        {
            var machine = MachineAt(address.Address.ToString());
            var alone = options with { Servers = [new UriBuilder(Uri.UriSchemeHttps, address.Address.ToString(), address.Port).Uri] };
            using var probe = ApiClient.Create(alone with { RequestTimeout = TimeSpan.FromSeconds(3) }, NullLoggerFactory.Instance, time, ProductVersion.UserAgent("chaos"));
            try
            {
                using var answer = await probe.SendAsync(HttpMethod.Get, "/api", null, null, cancellationToken);
                return answer.IsSuccessStatusCode ? new Entrance(machine ?? address.ToString(), alone, machine ?? address.ToString()) : null;
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                return null;
            }
        }));
        return new Subject(name, [new(given.Authority, options with { Servers = [given] }, MachineAt(given.IdnHost)), .. straight.OfType<Entrance>()], client, reader.ReadAsync);

        string? MachineAt(string address) => status.Nodes.FirstOrDefault(n => n.Address == address)?.Name;
    }
}
