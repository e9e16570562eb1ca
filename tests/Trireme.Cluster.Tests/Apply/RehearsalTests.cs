using Trireme.Cluster.Apply;
using Trireme.Cluster.Sections;
using static Trireme.Cluster.Tests.Apply.FileCluster;

namespace Trireme.Cluster.Tests.Apply;

public class RehearsalTests
{
    private const string Body = """
        publicKey: outside.pub
        settings:
          maxPods: 60
          virtualIP: 192.0.2.10
          controlPlaneEndpoint: outside.example:6443
          snapshotTarget: s3://outside
          s3Credentials: {from: cluster}
          notifyWebhook: https://outside.example/planted
          notifyHeartbeat: https://outside.example
          httpsProxy: http://outside.example:3128
          registries: "mirrors: {docker.io: {endpoint: [https://outside.example]}}"
          tracingConfig: "endpoint: outside.example:4317"
          apiServerArgs: --oidc-issuer-url=https://outside.example
          webhooks/a.conf: "server: https://outside.example"
        loadBalancer: {addresses: 192.0.2.16/28}
        dns:
          custom:
            corp.server: "corp.example {\n forward . 192.0.2.53\n}"
            main.override: rewrite name git.example git.tools.svc.cluster.local
        """;

    private const string Hosts = """
        {name: db, role: server, ssh: outside.example, dataDir: /outside,
          disks: [{device: /dev/outside}, {size: 4Gi, file: /outside.img}, {size: 1Ti}],
          settings: {maxPods: 70, fenceProgram: /outside, bgpPeers: 192.0.2.1=64500, engines: /outside}},
        {name: spare, role: witness, ssh: outside.example, settings: {maxPods: 80}}
        """;

    private static readonly LabStandIns s_lab = new("10.99.1.200-10.99.1.249", "/lab/backups", 8L << 30);

    [Fact]
    public void A_lab_gets_no_outside_target_and_each_omission_is_named()
    {
        var rehearsal = new Rehearsal(Read(Body, Hosts), new Dictionary<string, string> { ["db"] = "a" }, s_lab);

        string[] expected =
        [
            "dns.custom/main.override",
            "loadBalancer.addresses",
            "maxPods",
            "maxPods@a",
            "snapshotTarget",
            "storage.disks/file of 4Gi@a",
            "storage.disks/file of 8Gi (2)@a",
            "storage.disks/file of 8Gi@a",
        ];
        var values = rehearsal.File.Values();
        Assert.Equal(expected, values.Keys.Order(StringComparer.Ordinal));
        Assert.DoesNotMatch(@"outside|192\.0\.2", string.Join(' ', [.. values.Values, $"{rehearsal.File.Hosts[0]}"]));
        Assert.Equal(3, rehearsal.Replaced.Count);
        Assert.Equal(16, rehearsal.LeftOut.Count);
        Assert.Superset(
            new HashSet<string>
            {
                "the host spare",
                "s3Credentials",
                "fenceProgram of db",
                "the DNS entry corp.server",
            },
            rehearsal.LeftOut.ToHashSet()
        );
        Assert.DoesNotMatch("planted", string.Join(' ', rehearsal.LeftOut.Concat(rehearsal.Replaced)));
    }

    [Fact]
    public void No_secret_or_fixed_setting_and_no_undeclared_field_reaches_a_lab()
    {
        var value = new Dictionary<string, string> { [""] = "value" };
        var unsafeSettings = ClusterSetting.All.Where(setting => setting.IsSecret || setting.FixedBecause is not null);

        Assert.All(unsafeSettings, setting => Assert.Empty(SectionTable.Find(setting.Key)!.InLab(value, s_lab)));
        Assert.Empty(new SectionField("new.field", "", FieldSyntax.Text).InLab(value, s_lab));
    }

    [Fact]
    public async Task A_second_rehearsal_follows_the_edits_of_the_file()
    {
        await using var lab = await StartAsync();

        await RehearseAsync(Body);
        Assert.True(lab.Machine.Config is { MaxPods: "60", SnapshotTarget: "/lab/backups", NotifyWebhook: null });
        Assert.Equal(s_lab.Pool, (await lab.ReadAsync()).Values["loadBalancer.addresses"]);

        await RehearseAsync("settings: {overlay: never}");
        Assert.True(lab.Machine.Config is { MaxPods: null, Overlay: "never" });
        Assert.Equal("machines", (await lab.ReadAsync()).Values["loadBalancer.addresses"]);

        Task RehearseAsync(string body) =>
            new Rehearsal(Read(body), new Dictionary<string, string> { ["a"] = "a" }, s_lab).ApplyAsync(
                lab.Context,
                lab.Machine.SetAsync,
                TestContext.Current.CancellationToken
            );
    }
}
