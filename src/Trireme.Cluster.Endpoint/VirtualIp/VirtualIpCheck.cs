using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Checks from a server whether an address can become the virtual IP, and whether it works.</summary>
internal sealed class VirtualIpCheck(MachineDirectory directory, TimeProvider time)
{
    private const int ServedAttempts = 3;

    private static readonly TimeSpan s_reloadTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_probeTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(45);

    /// <summary>Why a machine cannot have the virtual IP of its configuration.</summary>
    /// <param name="config">The configuration.</param>
    /// <param name="present">The addresses that the machine has.</param>
    public static IEnumerable<string> Problems(MachineConfig config, IReadOnlyList<InterfaceAddress> present)
    {
        if (config.VirtualIP is not { } address)
        {
            yield break;
        }

        foreach (var conflict in config.VirtualIPConflicts())
        {
            yield return conflict;
        }

        var family = config.AdvertiseAddress.AddressFamily;
        if (address.AddressFamily != family)
        {
            yield return $"{address} is not an {family.Name()} address, as the machines' addresses are";
        }
        else if (IPAddress.IsLoopback(address) || present.Any(own => IsReservedIn(own, address)))
        {
            yield return $"{address} is a loopback, network or broadcast address";
        }
        else if (config.SpeaksVrrp && !config.HasVirtualIPOnLink(present))
        {
            yield return $"{address} is outside the subnets of the interface with {config.AdvertiseAddress}";
        }
    }

    /// <summary>Whether a device has an address.</summary>
    /// <remarks>
    /// A connection that is accepted or refused proves it. An ARP reply would not: proxies and virtual switches send
    /// one for addresses that nobody has. Beyond the link, a firewall may refuse in anybody's name.
    /// </remarks>
    public static async Task<bool> IsInUseAsync(
        IPAddress address,
        bool isOnLink,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(s_probeTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(address, Ports.ApiServer, either.Token);
            return true;
        }
        catch (SocketException error)
        {
            return isOnLink && error.SocketErrorCode == SocketError.ConnectionRefused;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <param name="config">The configuration with the address.</param>
    /// <param name="isReturn">Whether the machine had it before. Setup accepts more addresses than a change does.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    /// <exception cref="PhaseException">This machine cannot have the address, or another device has it.</exception>
    public async Task EnsureUsableAsync(MachineConfig config, bool isReturn, CancellationToken cancellationToken)
    {
        var present = InterfaceAddress.All();
        if (!isReturn && Problems(config, present).FirstOrDefault() is { } problem)
        {
            throw new PhaseException($"virtualIP {problem}");
        }

        // Servers that had their turn already hold it.
        if (
            config is { IsServer: true, VirtualIP: { } address }
            && await IsInUseAsync(address, config.HasVirtualIPOnLink(present), time, cancellationToken)
            && !await IsServedAsync(address, cancellationToken)
        )
        {
            throw new PhaseException(
                $"Another device already uses {address}: set virtualIP to an unused address outside the DHCP range"
            );
        }
    }

    /// <summary>Whether an API server of this cluster answers at an address, with a certificate for it.</summary>
    public async Task<bool> IsServedAsync(IPAddress address, CancellationToken cancellationToken)
    {
        // A probe may reach an API server that has not loaded its new certificate yet, which takes a second.
        for (var attempt = 1; attempt <= ServedAttempts; attempt++)
        {
            if ((await ProbeAsync(address, new(address, Ports.ApiServer), cancellationToken)).IsVerified)
            {
                return true;
            }

            await Task.Delay(s_reloadTime, time, cancellationToken);
        }

        return false;
    }

    /// <summary>Waits until every ready API server has a certificate for an address, as any may get its clients.</summary>
    /// <exception cref="PhaseException">One has none in time.</exception>
    public async Task AwaitCertificatesAsync(IPAddress address, BackendPool pool, CancellationToken cancellationToken)
    {
        foreach (var backend in pool.Backends)
        {
            await AwaitAsync(
                $"the API server at {backend.Address} has no certificate for {address}",
                stop =>
                    backend.Health == BackendHealth.Ready
                        ? ProbeAsync(address, backend.Address, stop)
                        : Task.FromResult(Answer.Verified),
                cancellationToken
            );
        }
    }

    /// <exception cref="PhaseException">The cluster does not answer at the address in time.</exception>
    public Task AwaitServedAsync(IPAddress address, CancellationToken cancellationToken) =>
        AwaitAsync(
            $"the API does not answer at {address}",
            stop => ProbeAsync(address, new(address, Ports.ApiServer), stop),
            cancellationToken
        );

    private static bool IsReservedIn(InterfaceAddress own, IPAddress address)
    {
        if (own.Address.AddressFamily != AddressFamily.InterNetwork || own.PrefixLength > 30)
        {
            return false;
        }

        var hostBits = uint.MaxValue >> own.PrefixLength;
        var host = BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes()) & hostBits;
        return new IPNetwork(own.Address, own.PrefixLength).Contains(address) && (host == 0 || host == hostBits);
    }

    private async Task AwaitAsync(
        string failure,
        Func<CancellationToken, Task<Answer>> probe,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        while (await probe(cancellationToken) is { IsVerified: false } answer)
        {
            if (time.GetElapsedTime(started) > s_timeout)
            {
                throw new PhaseException($"{failure}: {answer.Error}");
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }
    }

    // Connects to a server, and verifies its certificate as a client of the virtual IP would.
    private async Task<Answer> ProbeAsync(IPAddress address, IPEndPoint server, CancellationToken cancellationToken)
    {
        var authority = await File.ReadAllTextAsync(Path.Combine(directory.Pki, "ca.crt"), cancellationToken);
        var client = PemKeyPair.TryLoad(Path.Combine(directory.Pki, ServerCertificates.Supervisor));
        using var handler = ServerCredentials.CreateHandler(authority, client);
        handler.ConnectTimeout = s_probeTimeout;
        handler.ConnectCallback = (_, stop) => ConnectAsync(server, stop);
        using var http = new HttpClient(handler, disposeHandler: false) { Timeout = s_probeTimeout * 2 };
        try
        {
            var url = new Uri(MachineConfig.ApiServerUrl(address), "livez");
            using var response = await http.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            return Answer.Verified;
        }
        catch (HttpRequestException error)
        {
            return new(false, error.GetBaseException().Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new(false, "it timed out");
        }
    }

    private static async ValueTask<Stream> ConnectAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var socket = new Socket(server.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(server, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private sealed record Answer(bool IsVerified, string Error)
    {
        public static Answer Verified { get; } = new(true, "");
    }
}
