using System.Diagnostics;
using System.Formats.Tar;
using System.Net;
using System.Net.Http.Headers;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Cluster.Images;

namespace Trireme.TestKit.Containerd;

/// <summary>Debian's docker-registry on plain HTTP, which can be stopped and started again.</summary>
public sealed class RegistryProcess(IPEndPoint endpoint) : IDisposable
{
    public const string User = "tenant";
    public const string Password = "secret";

    private const string PasswordHash = "$2b$04$R6SZ92ISE3HNS6iPblAAvuLEpfhDtv7l7s7I2icyCMJg9JYtZYoM6";
    private const string ManifestType = "application/vnd.oci.image.manifest.v1+json";
    private const string IndexType = "application/vnd.oci.image.index.v1+json";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("trireme-test-");
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        DefaultRequestHeaders =
        {
            Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{User}:{Password}"))),
            ConnectionClose = true,
        },
    };
    private Process? _process;
    private DirectoryInfo? _hosts;

    public IPEndPoint Endpoint => endpoint;

    /// <summary>The static busybox of eng/install, as seen from artifacts/bin/PROJECT/CONFIGURATION.</summary>
    public string Busybox { get; init; } = Path.GetFullPath("../../../tools/busybox", AppContext.BaseDirectory);

    /// <summary>Lets a lab's machines, which see the host's /etc, use plain HTTP until this is disposed.</summary>
    public void ConfigureLabs()
    {
        _hosts = Directory.CreateDirectory($"/etc/containerd/certs.d/{Endpoint}");
        File.WriteAllText(Path.Combine(_hosts.FullName, "hosts.toml"), $"server = \"http://{Endpoint}\"\n");
    }

    public async Task StartAsync(bool requireLogin = false)
    {
        await File.WriteAllTextAsync(PathOf("users"), $"{User}:{PasswordHash}\n");
        var auth = requireLogin ? $"auth:\n  htpasswd:\n    realm: test\n    path: {PathOf("users")}" : "";
        var config = $"""
            version: 0.1
            storage:
              filesystem:
                rootdirectory: {PathOf("data")}
            http:
              addr: "{Endpoint}"
            {auth}
            """;
        await File.WriteAllTextAsync(PathOf("config.yml"), config);
        _process = Process.Start(
            new ProcessStartInfo("docker-registry", ["serve", PathOf("config.yml")])
            {
                RedirectStandardError = true,
                RedirectStandardOutput = true,
            }
        )!;
        _process.BeginErrorReadLine();
        _process.BeginOutputReadLine();
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (!await AnswersAsync())
        {
            await Task.Delay(TimeSpan.FromMilliseconds(20), TimeProvider.System, deadline.Token);
        }
    }

    /// <summary>Leaves requests unanswered until <see cref="ResumeAsync"/>.</summary>
    public Task PauseAsync() => SignalAsync("-STOP");

    public Task ResumeAsync() => SignalAsync("-CONT");

    public void Stop()
    {
        _process?.Kill();
        _process?.WaitForExit();
        _process?.Dispose();
        _process = null;
    }

    /// <summary>Pushes a unique web server on port 8080, in a two-platform index, and returns its digest.</summary>
    public async Task<string> PushAsync(string repository, string tag)
    {
        var unpacked = _directory.CreateSubdirectory($"{Guid.NewGuid()}").FullName;
        var image = new ImageContent(
            $"{repository}:{tag}",
            ["/bin/busybox", "sh", "-c", "trap 'exit 0' TERM; /bin/busybox httpd -f -p 8080 & wait"],
            [
                new("bin/busybox", await File.ReadAllBytesAsync(Busybox), Executable: true),
                new("index.html", Encoding.UTF8.GetBytes(Path.GetFileName(unpacked))),
            ]
        );
        using var archive = new MemoryStream();
        ImageArchive.Write(archive, Architecture.X64, image);
        archive.Position = 0;
        await TarFile.ExtractToDirectoryAsync(archive, unpacked, overwriteFiles: false);
        foreach (var file in Directory.GetFiles(Path.Combine(unpacked, "blobs/sha256")))
        {
            using var upload = await _http.PostAsync(Url($"{repository}/blobs/uploads/"), null);
            var target = new Uri($"{upload.Headers.Location!.OriginalString}&digest=sha256:{Path.GetFileName(file)}");
            await PutAsync(target, "application/octet-stream", await File.ReadAllBytesAsync(file));
        }

        var digest = (string)
            JsonNode.Parse(await File.ReadAllTextAsync(Path.Combine(unpacked, "index.json")))!["manifests"]![0]![
                "digest"
            ]!;
        var manifest = await File.ReadAllBytesAsync(Path.Combine(unpacked, "blobs/" + digest.Replace(':', '/')));

        // The trailing space gives the other platform a digest that no node will ever have.
        var platforms =
            $"{await PlatformAsync("s390x", [.. manifest, (byte)' '])},{await PlatformAsync("amd64", manifest)}";
        var index = Encoding.UTF8.GetBytes($$"""{"schemaVersion":2,"manifests":[{{platforms}}]}""");
        await PutAsync(Url($"{repository}/manifests/{tag}"), IndexType, index);
        return DigestOf(index);

        async Task<string> PlatformAsync(string architecture, byte[] content)
        {
            await PutAsync(Url($"{repository}/manifests/{DigestOf(content)}"), ManifestType, content);
            return $$"""
                {"platform":{"os":"linux","architecture":"{{architecture}}"},
                 "mediaType":"{{ManifestType}}","digest":"{{DigestOf(content)}}","size":{{content.Length}} }
                """;
        }
    }

    public void Dispose()
    {
        Stop();
        _http.Dispose();
        _directory.Delete(recursive: true);
        _hosts?.Delete(recursive: true);
    }

    private static string DigestOf(byte[] content) => "sha256:" + Convert.ToHexStringLower(SHA256.HashData(content));

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    private Uri Url(string path) => new($"http://{Endpoint}/v2/{path}");

    private async Task SignalAsync(string signal)
    {
        using var kill = Process.Start(Busybox, ["kill", signal, $"{_process!.Id}"]);
        await kill.WaitForExitAsync();
        if (kill.ExitCode != 0)
        {
            throw new InvalidOperationException($"kill {signal} failed for the registry");
        }
    }

    private async Task PutAsync(Uri url, string type, byte[] body)
    {
        using var content = new ByteArrayContent(body) { Headers = { ContentType = new MediaTypeHeaderValue(type) } };
        using var response = await _http.PutAsync(url, content);
        response.EnsureSuccessStatusCode();
    }

    private async ValueTask<bool> AnswersAsync()
    {
        try
        {
            using var response = await _http.GetAsync(Url(""));
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
