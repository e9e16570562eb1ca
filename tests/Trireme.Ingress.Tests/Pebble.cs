using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Ingress.Tests;

/// <summary>Let's Encrypt's test CA and its DNS server, on loopback. Every name resolves to loopback too.</summary>
/// <remarks>The CA refuses <c>shop.local</c>, and the DNS provider does not have the zone <c>customer.test</c>.</remarks>
internal sealed class Pebble : IAsyncDisposable
{
    private readonly TempDirectory _folder = new();
    private readonly List<Process> _processes = [];
    private readonly (int Acme, int Dns, int Control) _ports = (FreePort.Next(), FreePort.Next(), FreePort.Next());
    private int _orders;

    public int Orders => _orders;

    public AcmeOptions Account =>
        new("ops@example.org", new Uri($"https://127.0.0.1:{_ports.Acme}/dir"))
        {
            EnvironmentFile = _folder["environment"],
            Arguments = [$"--dns.resolvers=127.0.0.1:{_ports.Dns}", "--dns.disable-cp"],
        };

    /// <param name="httpPort">Where it sends HTTP-01 challenges.</param>
    public async Task StartAsync(int httpPort)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (
            new CertificateRequest("CN=pebble", key, HashAlgorithmName.SHA256),
            new SubjectAlternativeNameBuilder()
        );
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(
            DateTimeOffset.UtcNow.AddHours(-1),
            DateTimeOffset.UtcNow.AddHours(1)
        );
        Dictionary<string, string> files = new()
        {
            ["crt"] = certificate.ExportCertificatePem(),
            ["key"] = key.ExportPkcs8PrivateKeyPem(),
            ["config"] = $$"""
                {"pebble": {"listenAddress": "127.0.0.1:{{_ports.Acme}}", "httpPort": {{httpPort}},
                "domainBlocklist": ["shop.local"],
                "certificate": "{{_folder["crt"]}}", "privateKey": "{{_folder["key"]}}"} }
                """,
            ["environment"] = $"""
                LEGO_CA_CERTIFICATES={_folder["crt"]}
                EXEC_PATH={_folder["dns"]}
                EXEC_SEQUENCE_INTERVAL=1
                NO_PROXY=*
                """,
            ["dns"] = $$"""
                #!/bin/sh
                case $2 in *.customer.test.) exit 1 ;; esac
                exec curl -fsS --noproxy '*' -d "{\"host\": \"$2\", \"value\": \"$3\"}" 127.0.0.1:{{_ports.Control}}/set-txt
                """,
        };
        foreach (var (name, text) in files)
        {
            await File.WriteAllTextAsync(_folder[name], text, Rig.Token);
        }

        File.SetUnixFileMode(_folder["dns"], UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        await Task.WhenAll(
            RunAsync("pebble", "Listening on", "-config", _folder["config"], "-dnsserver", $"127.0.0.1:{_ports.Dns}"),
            RunAsync(
                "pebble-challtestsrv",
                "Starting management server",
                $"-dns01=127.0.0.1:{_ports.Dns}",
                $"-management=127.0.0.1:{_ports.Control}",
                "-http01=",
                "-https01=",
                "-tlsalpn01=",
                "-defaultIPv6="
            )
        );
    }

    /// <summary>Points a name at a loopback address on which nothing listens.</summary>
    public async Task MisdirectAsync(string host)
    {
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var body = new StringContent($$"""{"host": "{{host}}", "addresses": ["127.0.0.9"]}""");
        using var response = await client.PostAsync($"http://127.0.0.1:{_ports.Control}/add-a", body, Rig.Token);
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Makes the DNS provider <c>exec</c> fail, as one with wrong credentials does.</summary>
    public void RevokeDnsAccess() => File.WriteAllText(_folder["dns"], "#!/bin/sh\nexit 1\n");

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        _folder.Dispose();
    }

    private Task RunAsync(string program, string ready, params string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true };
        start.Environment["PEBBLE_VA_NOSLEEP"] = "1";
        var (process, started) = (
            Process.Start(start)!,
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
        );
        _processes.Add(process);
        process.OutputDataReceived += (_, line) =>
        {
            Interlocked.Add(ref _orders, line.Data?.Contains("Added order", StringComparison.Ordinal) == true ? 1 : 0);
            if (line.Data?.Contains(ready, StringComparison.Ordinal) == true)
            {
                started.TrySetResult();
            }
        };
        process.BeginOutputReadLine();
        return started.Task.WaitAsync(Eventually.Limit, Rig.Token);
    }
}
