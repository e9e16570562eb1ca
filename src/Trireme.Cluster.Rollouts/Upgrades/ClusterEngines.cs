using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Upgrades;

/// <summary>Gives a joining machine the servers' engine versions. The client of <see cref="EngineOffer"/>.</summary>
internal sealed class ClusterEngines(ProgramFetch fetch, EngineFolder folder, TimeProvider time, Action<string> say)
{
    private static readonly TimeSpan s_manifestTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_fileTimeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Installs the engines of the first server of this architecture, if their versions differ.</summary>
    /// <returns>Why this machine keeps its own engines; null if it has the cluster's versions.</returns>
    /// <exception cref="PhaseException">The servers have other versions, which cannot be installed.</exception>
    public async Task<string?> MatchAsync(IEnumerable<IPEndPoint> servers, CancellationToken cancellationToken)
    {
        EngineSet? foreign = null;
        PhaseException? failure = null;
        foreach (var server in servers)
        {
            var offered = await ReadManifestAsync(server, cancellationToken);
            if (offered is null || !offered.FitsHost())
            {
                foreign ??= offered;
                continue;
            }

            try
            {
                await InstallAsync(server, offered, cancellationToken);
                return null;
            }
            catch (Exception e) when (IsTransferError(e, cancellationToken))
            {
                failure = new PhaseException(
                    $"Cannot install the cluster's engines from {server.Address}: {e.Message}. "
                        + "Run 'trireme engines verify' there, or join with --no-install to keep this machine's",
                    e
                );
            }
        }

        if (failure is not null)
        {
            throw failure;
        }

        if (foreign is null)
        {
            return "no server offers its engines: the servers run an older Trireme or custom engines, "
                + $"or a firewall blocks port {Api.Ports.Programs}";
        }

        return Has(foreign)
            ? null
            : $"the servers run {foreign.Describe()} for {foreign.Architecture}: install the cluster's release for "
                + $"{EngineManifest.HostArchitecture} here and run 'trireme engines install'";
    }

    private bool Has(EngineSet set) => folder.IsSufficient() && folder.Installed()!.HasSameVersions(set);

    private async Task InstallAsync(IPEndPoint server, EngineSet offered, CancellationToken cancellationToken)
    {
        if (Has(offered))
        {
            return;
        }

        say($"downloading the cluster's engines from {server.Address}");

        // The joining machine has no etcd data, but a lab on this host may use the same directory.
        var installer = new EngineInstaller(folder, time, say)
        {
            ApproveEtcdChange = folder.IsRunning(Engine.Etcd) ? null : (_, _) => Task.CompletedTask,
        };
        await installer.UpdateAsync(
            async scratch =>
            {
                foreach (var file in offered.Files)
                {
                    await using var target = File.Create(EngineBundle.Prepare(scratch, file.Path));
                    await ReceiveAsync(server, file.Sha256, target, cancellationToken);
                }

                return new EngineBundle(scratch, offered with { Source = $"server {server.Address}" });
            },
            cancellationToken
        );
    }

    private async Task<EngineSet?> ReadManifestAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        try
        {
            using var json = new MemoryStream();
            await ReceiveAsync(server, EngineOffer.ManifestKey, json, cancellationToken);
            return json.Length == 0 ? null : EngineManifest.Parse(json.ToArray(), "The response");
        }
        catch (Exception e) when (IsTransferError(e, cancellationToken))
        {
            say($"cannot read the engine versions of {server.Address}: {e.Message}");
            return null;
        }
    }

    private async Task ReceiveAsync(IPEndPoint server, string key, Stream target, CancellationToken cancellationToken)
    {
        var isManifest = key == EngineOffer.ManifestKey;
        using var timeout = new CancellationTokenSource(isManifest ? s_manifestTimeout : s_fileTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        await using var stream = await ConnectAsync(server, either.Token);
        await stream.WriteAsync(Encoding.ASCII.GetBytes(key), either.Token);
        var buffer = new byte[1 << 16];
        await stream.ReadExactlyAsync(buffer.AsMemory(0, sizeof(long)), either.Token);
        var length = BinaryPrimitives.ReadInt64BigEndian(buffer);
        if (length > (isManifest ? EngineManifest.MaxBytes : ProgramShelf.MaxBytes))
        {
            throw new PhaseException($"A response of {length} bytes is too large");
        }

        for (var left = length; left > 0; left -= buffer.Length)
        {
            var block = buffer.AsMemory(0, (int)Math.Min(left, buffer.Length));
            await stream.ReadExactlyAsync(block, either.Token);
            await target.WriteAsync(block, either.Token);
        }
    }

    private async Task<Stream> ConnectAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await fetch.ConnectAsync(server, cancellationToken);
            }
            catch (IOException)
            {
                // When many machines join at once, the server closes surplus connections before the handshake.
                await Task.Delay(s_retryInterval, time, cancellationToken);
            }
        }
    }

    private static bool IsTransferError(Exception error, CancellationToken cancellationToken) =>
        error is SocketException or IOException or AuthenticationException or PhaseException
        || (error is OperationCanceledException && !cancellationToken.IsCancellationRequested);
}
