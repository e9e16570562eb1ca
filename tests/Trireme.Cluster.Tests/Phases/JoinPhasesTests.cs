using System.Net;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Pki;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Phases;

public sealed class JoinPhasesTests
{
    [Theory]
    [InlineData(MachineRole.Server, "Missing: keepalived. Install with: apt-get install keepalived")]
    [InlineData(MachineRole.Worker, null)]
    public async Task A_server_without_keepalived_does_not_join_a_cluster_that_has_a_virtual_address(MachineRole role, string? refusal)
    {
        var cluster = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.0.0.1"), VirtualIP = IPAddress.Parse("10.0.0.100") };
        var (key, settings) = JoinMaterial.Config(cluster).Data!.Single();
        var map = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "ConfigMap", ["data"] = new JsonObject { [key] = settings } };
        using var authority = CertificateAuthority.Create("kubernetes", TimeProvider.System);
        await using var server = await TlsServer.StartAsync(authority, $"/api/v1/namespaces/{JoinMaterial.System}/configmaps/{JoinMaterial.ConfigName}", map.ToJsonString());
        using var temporary = new TempDirectory();
        var config = new MachineConfig { Name = "second", Role = role, AdvertiseAddress = IPAddress.Parse("10.0.0.2") };
        using var context = new PhaseContext(new MachineDirectory(temporary["machine"]), config, NullLoggerFactory.Instance, TimeProvider.System)
        {
            Servers = [server.Url],
            Token = BootstrapToken.Create(),
            FindProgram = program => program == "keepalived" ? null : program,
        };
        PrivateFile.Write(context.Pki.PathOf("ca.crt"), authority.Pem.CertificatePem);

        var failure = await Record.ExceptionAsync(() => JoinPhases.DownloadConfig().Run(context, TestContext.Current.CancellationToken));

        Assert.Equal((refusal, refusal is null), (failure?.Message, File.Exists(context.Directory.Config)));
    }
}
