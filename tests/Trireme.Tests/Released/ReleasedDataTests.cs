using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Trash;
using Trireme.ApiServer.Trash;
using Trireme.Chaos.Histories;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet;
using Trireme.Storage;
using Trireme.Storage.Encryption;
using Trireme.Storage.Etcd;
using Trireme.TestKit;
using Trireme.TestKit.Engines;
using Trireme.TestKit.Etcd;

namespace Trireme.Tests.Released;

/// <summary>Data that a released binary wrote, by <c>eng/record-release</c>, opens whole. Never record it again.</summary>
public sealed class ReleasedDataTests : IDisposable
{
    private const string EncodedPassword = "bm90LWEtcmVhbC1wYXNzd29yZA==";

    private readonly TempDirectory _folder = new();
    private Process? _server;

    public static TheoryData<string> Releases() => ReleasedInterfaceTests.Releases();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private MachineDirectory Machine => new(_folder["data"]);

    // Certificates and the trash are judged at the time of the recording, so that they never expire.
    private FixedTime RecordedTime =>
        new(DateTimeOffset.Parse(File.ReadAllText(_folder["time"]), CultureInfo.InvariantCulture));

    private PkiDirectory Pki => new(Machine.Pki, RecordedTime, NullLogger.Instance);

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_SQLite_directory_serves_every_object_and_takes_writes(string release)
    {
        Unpack(release, "sqlite");

        // TLS uses the real clock, so the server gets new certificates. It keeps its encryption key.
        foreach (var certificate in Directory.GetFiles(Machine.Pki, "*.crt", SearchOption.AllDirectories))
        {
            File.Delete(certificate);
            File.Delete(Path.ChangeExtension(certificate, "key"));
        }

        using var client = await StartServerAsync();

        foreach (var (path, recorded) in RecordedLists())
        {
            using var response = await client.SendAsync(HttpMethod.Get, path, null, "", Cancellation);
            var list = ApiNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(Cancellation));
            AssertKept(recorded.AsArray()!.Objects, list["items"]!.AsArray()!.Objects);
        }

        const string Secret = "/api/v1/namespaces/kept/secrets/database";
        using var deleted = await client.SendAsync(HttpMethod.Delete, Secret, null, "", Cancellation);
        Assert.True(deleted.IsSuccessStatusCode);
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_machines_etcd_holds_every_object_and_its_Secrets_decrypt(string release)
    {
        Unpack(release, "machine");
        await using var etcd = await EtcdCluster.StartAsync();
        await LoadAsync(etcd);

        await using var raw = new EtcdStore(new EtcdOptions { Endpoints = etcd.Endpoints }, TimeProvider.System);
        var options = new EncryptionOptions { Roots = new EncryptionKeyFile(Pki.PathOf(PkiDirectory.EncryptionKey)) };
        await using var store = EncryptingStore.Open(raw, options, TimeProvider.System, NullLoggerFactory.Instance);
        var entries = (await store.ListAsync(new ListRequest("/registry/"), Cancellation)).Entries;

        var secret = (await raw.GetAsync("/registry/secrets/kept/database", null, Cancellation)).Entry!;
        Assert.Equal(-1, secret.Value.Span.IndexOf("password"u8));
        Assert.All(entries, entry => Assert.Null(entry.Unreadable));
        var objects = entries
            .Where(e => e.Value.Span.StartsWith("{"u8))
            .Select(entry =>
            {
                var stored = ApiNode.Parse(entry.Value.Span).AsObject()!;
                stored.GetOrAddObject("metadata").Set("resourceVersion", entry.ModRevision.ToString());
                return stored;
            });
        AssertKept(RecordedLists().SelectMany(list => list.Value.AsArray()!.Objects), objects);
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public void A_machine_keeps_its_settings_identity_and_CAs(string release)
    {
        Unpack(release, "machine");
        var written = File.ReadAllText(Machine.Config);
        var state = File.Exists(Machine.State) ? File.ReadAllText(Machine.State) : null;
        var keys = PkiDirectory
            .SharedFiles.Select(Pki.PathOf)
            .Where(File.Exists)
            .ToDictionary(f => f, File.ReadAllText);

        MachineConfig.Update(Machine, unchanged => unchanged);
        Assert.Equal(written, File.ReadAllText(Machine.Config));
        MachineConfig.MirrorState(Machine, mirror: false);
        var config = MachineConfig.TryLoad(Machine)!;
        Pki.EnsureAuthorities();

        if (state is null)
        {
            Assert.Equal(written, config.ToYaml());
        }
        else
        {
            var printed = File.ReadLines(_folder["config-print.yaml"]).Where(line => !line.StartsWith('#')).ToList();
            Assert.NotEmpty(printed);
            Assert.Empty(printed.Except(config.ToExplainedYaml().Split('\n')));
            Assert.Equal(state, File.ReadAllText(Machine.State));
        }

        Assert.Equal($"server-1-{File.ReadAllText(Machine.MachineId)[..12]}", config.EtcdMember);
        Assert.Equal(config.AdvertiseAddress, Assert.Single(KnownEndpoints.Load(Machine).ApiServerAddresses()).Address);
        Assert.All(keys, key => Assert.Equal(key.Value, File.ReadAllText(key.Key)));
        Assert.DoesNotContain(
            ServerCertificates.Admin,
            Pki.EnsureLeaves(ServerCertificates.For(config.CertificateNames()))
        );
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public void A_kubelet_finds_its_pods_their_Secrets_and_its_local_volume(string release)
    {
        Unpack(release, "machine");
        var paths = new KubeletPaths(Machine.Kubelet, Machine.PodLogs);
        var checkpoints = new CheckpointStore(paths.Checkpoints);
        var secrets = new CheckpointStore(
            paths.SealedCheckpoints,
            CheckpointKey.Of(Pki.PathOf(PkiDirectory.PodSecretsKey))
        );
        var volume = RecordedLists()["/api/v1/persistentvolumes"]![0]!.Find("metadata", "name")!.AsString()!;

        var pods = checkpoints.List("pods").Select(file => ModelJson.Read<Pod>(checkpoints.Load($"pods/{file}")!));
        var secret = ApiNode.Parse(secrets.Load("objects/secrets/kept/database.json"));

        Assert.Single(pods, pod => pod.Metadata.Namespace == "kept");
        Assert.Equal(EncodedPassword, secret.Find("data", "password")!.AsString());
        Assert.Equal("order 1\n", File.ReadAllText(Path.Combine(paths.LocalVolumes, volume, "orders")));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_snapshot_restores_on_a_bare_machine_with_its_keys_and_settings(string release)
    {
        Unpack(release, "machine");
        var bare = new MachineDirectory(Directory.CreateDirectory(_folder["bare"]).FullName);
        Assert.True(RecoveryKey.TryParse(File.ReadAllText(_folder["recovery-key"]).Trim(), out var key));
        Assert.Equal(key.Id, RecoveryKey.Of(Pki).Id);
        var snapshot = File.ReadAllBytes(Directory.GetFiles(_folder["snapshots"], "*.snapshot").Single());

        // The drill compares what a real etcd serves with the digest that the release computed.
        var drill = new RestoreDrill(bare, await TestEngines.GetAsync(), TimeProvider.System);
        await drill.RunAsync(new MemoryStream(snapshot), key, Cancellation);
        using var opened = await OpenedSnapshot.OpenAsync(
            release,
            new MemoryStream(snapshot),
            key,
            bare,
            TimeProvider.System,
            Cancellation
        );

        var (manifest, config) = (opened.Manifest, MachineConfig.TryLoad(Machine)!);
        Assert.Equal(RecordedLists().GetArray("/api/v1/secrets")!.Count, manifest.Objects["secrets"]);
        Assert.Contains("pki/encryption.key", manifest.Files.Keys);
        Assert.All(manifest.Files, file => Assert.Equal(File.ReadAllBytes(Machine.Within(file.Key)), file.Value));
        Assert.Equal(config.ToYaml(), config.WithClusterYaml(manifest.Settings).ToYaml());
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public void A_chaos_history_is_judged_as_it_was(string release)
    {
        Unpack(release, "chaos");
        var recorded = ApiNode
            .Parse(File.ReadAllText(_folder["verdicts.json"]))
            .AsArray()!
            .Objects.Select(i => (i.GetString("name")!, i.GetInt64("checked")!.Value, i.GetArray("violations")!.Count))
            .ToHashSet();

        var judged = History.Verify(_folder["history.jsonl"]).Select(i => (i.Name, i.Checked, i.Violations.Count));

        Assert.NotEmpty(recorded);
        Assert.Empty(recorded.Except(judged));
    }

    [Theory]
    [MemberData(nameof(ReleasedArchive.Since040), MemberType = typeof(ReleasedArchive))]
    public async Task The_trash_holds_every_deleted_object_and_the_data_of_its_volume(string release)
    {
        Unpack(release, "machine");
        await using var etcd = await EtcdCluster.StartAsync();
        await LoadAsync(etcd);
        await using var raw = new EtcdStore(new EtcdOptions { Endpoints = etcd.Endpoints }, TimeProvider.System);
        var options = new EncryptionOptions { Roots = new EncryptionKeyFile(Pki.PathOf(PkiDirectory.EncryptionKey)) };
        await using var store = EncryptingStore.Open(raw, options, TimeProvider.System, NullLoggerFactory.Instance);
        var listed = ApiNode.Parse(File.ReadAllText(_folder["trash.json"]))["items"]!
            .AsArray()!
            .Objects.Select(TrashEntry.FromJson);

        var entries = await new TrashStore(store, "/registry/", TimeSpan.FromDays(1), RecordedTime)
            .ListAsync("", Cancellation)
            .ToListAsync(Cancellation);

        Assert.Equal(listed.Select(Describe).Order(), entries.Select(Describe).Order());
        var secret = Assert.Single(entries, entry =>
            entry.Document is { Kind: "Secret", Metadata.Namespace: "deleted" }
        );
        Assert.Equal(EncodedPassword, secret.Document.Root.Find("data", "password")!.AsString());
        Assert.Equal(Single("Namespace").Metadata.Uid, secret.NamespaceUid);
        var volumes = new KubeletPaths(Machine.Kubelet, Machine.PodLogs).LocalVolumes;
        Assert.Equal(
            "order 2\n",
            File.ReadAllText(Path.Combine(volumes, Single("PersistentVolume").Metadata.Name!, "orders"))
        );

        ApiDocument Single(string kind) => Assert.Single(entries, entry => entry.Document.Kind == kind).Document;

        static string Describe(TrashEntry entry) =>
            $"{entry.Id} {entry.Revision} {entry.Deleted:O} {entry.User} {entry.Resource} {entry.Document.Metadata.Uid}";
    }

    public void Dispose()
    {
        _server?.Kill(entireProcessTree: true);
        _server?.WaitForExit();
        _server?.Dispose();
        _folder.Dispose();
    }

    // The user's objects must be unchanged. The cluster's own must exist, and a later version may update them.
    private static void AssertKept(IEnumerable<ApiObject> recorded, IEnumerable<ApiObject> present)
    {
        var byUid = present.ToLookup(o => o.Find("metadata", "uid")?.AsString());
        Assert.All(recorded, expected =>
        {
            var actual = Assert.Single(byUid[expected.Find("metadata", "uid")!.AsString()]);
            var isEvent = expected.ContainsKey("reason");
            if (expected.Find("metadata", "namespace")?.AsString() == "kept" && !isEvent)
            {
                Assert.All(expected, field =>
                    Assert.True(
                        ApiNode.DeepEquals(field.Value, actual[field.Key]),
                        $"{field} is now {actual[field.Key]}"
                    )
                );
            }
        });
    }

    private async Task LoadAsync(EtcdCluster etcd)
    {
        var member = etcd.Members[0];
        member.Kill();
        Directory.Delete(member.DataDirectory, recursive: true);
        Directory.CreateSymbolicLink(member.DataDirectory, Machine.Etcd);
        member.Start();
        await etcd.WaitUntilHealthyAsync();
    }

    private ApiObject RecordedLists()
    {
        var text = File.ReadAllText(_folder["objects.json"]);
        Assert.Contains(EncodedPassword, text, StringComparison.Ordinal);
        return ApiNode.Parse(text).AsObject()!;
    }

    private void Unpack(string release, string archive) => ReleasedArchive.Unpack(release, archive, _folder.Path);

    private async Task<ApiClient> StartServerAsync()
    {
        using var deadline = Eventually.Deadline();
        string[] arguments = ["server", "--api-only", "--secure-port", "0", "--data-dir", Machine.Root];
        _server = Process.Start(
            new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, "trireme"), arguments)
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var errors = _server.StandardError.ReadToEndAsync(Cancellation);
        while (await _server.StandardOutput.ReadLineAsync(deadline.Token) is { } line)
        {
            if (line.StartsWith("Ready", StringComparison.Ordinal))
            {
                return ApiClient.Create(
                    Kubeconfig.Load(Machine.AdminKubeconfig),
                    NullLoggerFactory.Instance,
                    TimeProvider.System,
                    "test"
                );
            }
        }

        throw new InvalidOperationException($"The server did not start: {await errors}");
    }

    private sealed class FixedTime(DateTimeOffset now) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => now;
    }
}
