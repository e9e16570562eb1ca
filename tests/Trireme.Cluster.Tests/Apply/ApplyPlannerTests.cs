using Trireme.Cluster.Apply;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Tests.Apply;

public partial class ApplyPlannerTests
{
    private static readonly ProgramId s_release = Binary("0.2.0");

    [Fact]
    public void The_same_blank_server_creates_the_cluster_in_any_order()
    {
        HostFacts[] hosts = [Blank("a", MachineRole.Worker), Blank("b"), Blank("c") with { ToInstall = "deb" }];

        AssertSteps(Facts(hosts), "Install c", "Create b", "Join a", "Join c");
        AssertSteps(Facts(hosts[2], hosts[1], hosts[0]), "Install c", "Create b", "Join c", "Join a");
    }

    [Fact]
    public void A_matching_cluster_needs_nothing() =>
        AssertSteps(Running("abc", Member("a"), Member("b"), Member("c")));

    [Fact]
    public void A_new_first_host_joins() => AssertSteps(Running("b", Blank("a"), Member("b")), "Join a");

    [Fact]
    public void No_cluster_is_created_while_anything_suggests_that_one_exists()
    {
        var blank = Facts(Blank("a"), Blank("b"));

        AssertRefused(blank with { Hosts = [Blank("b")] }, "not inspected");
        AssertRefused(blank with { KnownClusterId = "id" }, "already has a cluster");
        AssertRefused(blank with { Options = blank.Options with { Replace = ["a"] } }, "none is created");
        AssertRefused(Facts(Marked(Blank("a"), HostPresence.Lost), Blank("b")), "none is created");
        AssertRefused(Facts(Blank("a"), Member("b", MachineRole.Worker)), "no working server");
        AssertRefused(Facts(Blank("a"), Marked(Member("b"), HostPresence.Absent)), "no working server");
        AssertRefused(
            Facts(Blank("a"), Changed(Member("b"), m => m with { IsIncomplete = true })),
            "no working server"
        );
    }

    [Fact]
    public void Interrupted_setups_continue_where_they_began()
    {
        var joiner = Changed(Member("b"), m => m with { IsIncomplete = true });

        AssertSteps(Facts(Blank("a"), Changed(joiner, m => m with { CreatedCluster = true })), "Create b", "Join a");
        AssertSteps(Running("a", Member("a"), joiner), "Join b");
    }

    [Fact]
    public void A_wiped_host_replaces_its_predecessor_only_if_asked_and_that_is_down()
    {
        var facts = Running("abc", Blank("a"), Member("b"), Member("c"));
        var asked = facts with { Options = facts.Options with { Replace = ["a", "b"] } };

        AssertRefused(Down(facts, "a"), "--replace a");
        AssertRefused(asked, "still Ready");
        AssertSteps(Down(asked, "a"), "Forget a", "Join a");
    }

    [Fact]
    public void A_machine_that_the_file_omits_stays()
    {
        var facts = Down(Running("ab", Member("a")), "b");

        AssertSteps(facts);
        Assert.Equal("b", Assert.Single(ApplyPlanner.Plan(facts).Warnings).Host);
    }

    [Fact]
    public void A_removal_comes_after_joins_and_can_be_repeated()
    {
        var (absent, lost) = (Marked(Blank("b"), HostPresence.Absent), Marked(Blank("b"), HostPresence.Lost));

        AssertSteps(
            Running("ab", Member("a"), Marked(Member("b"), HostPresence.Absent), Blank("c")),
            "Join c",
            "Remove b"
        );
        AssertSteps(Running("ab", Member("a"), absent), "Forget b");
        AssertSteps(Running("a", Member("a"), absent));
        AssertRefused(Running("ab", Member("a"), lost), "still Ready");
        AssertSteps(Down(Running("ab", Member("a"), lost), "b"), "Forget b");
        AssertSteps(Running("a", Member("a"), lost));
    }

    [Fact]
    public void Removing_a_former_machine_does_not_drain_its_successor()
    {
        var former = Marked(Member("b"), HostPresence.Absent);

        AssertRefused(
            Running("ab", Member("a"), former with { Machine = former.Machine with { Address = "old" } }),
            "not at old"
        );
    }

    [Fact]
    public void The_key_is_trusted_as_soon_as_the_cluster_exists() =>
        AssertSteps(Facts(Blank("a"), Blank("b")) with { KeyToTrust = "key" }, "Create a", "Trust ", "Join b");

    [Theory]
    [InlineData(HostPresence.Present)]
    [InlineData(HostPresence.Absent)]
    public void A_host_of_another_cluster_or_name_is_not_touched(HostPresence presence)
    {
        var host = Marked(Member("b"), presence);

        AssertRefused(
            Running("ab", Member("a"), Changed(host, m => m with { Authorities = ["other"] })),
            "another cluster"
        );
        AssertRefused(Running("ab", Member("a"), Changed(host, m => m with { Authorities = [] })), "no CA certificate");
        AssertRefused(Running("ab", Member("a"), Changed(host, m => m with { Name = "z" })), "set up as z");
        AssertRefused(Running("ab", Member("a"), host) with { KnownClusterId = "other" }, "another cluster");
    }

    [Fact]
    public void A_CA_rotation_does_not_split_the_cluster() =>
        AssertSteps(Running("ab", Member("a"), Changed(Member("b"), m => m with { Authorities = ["new", "ca"] })));

    [Fact]
    public void Workers_and_servers_change_roles_but_witnesses_do_not()
    {
        AssertSteps(From(MachineRole.Worker, MachineRole.Server), "Join b");
        AssertSteps(From(MachineRole.Server, MachineRole.Worker), "Demote b");
        AssertRefused(From(MachineRole.Witness, MachineRole.Worker), "cannot become");
        AssertRefused(From(MachineRole.Server, MachineRole.Witness), "cannot become");

        static ApplyFacts From(MachineRole current, MachineRole wanted) =>
            Running("ab", Member("a"), Member("b", current) with { Spec = Blank("b", wanted).Spec });
    }

    [Fact]
    public void Addresses_must_be_unique()
    {
        var twin = Blank("c") with { Machine = Blank("b").Machine };

        AssertRefused(Facts(Blank("b"), twin), "same address as b");
        AssertRefused(Running("ab", Member("a"), twin), "same address as b");
    }

    [Fact]
    public void The_wrong_clock_is_blamed_and_a_slow_connection_is_not()
    {
        var late = Blank("a") with { ClockOffset = TimeSpan.FromMinutes(-2) };

        Assert.Equal("a", Assert.Single(ApplyPlanner.Plan(Facts(late, Blank("b"))).Problems).Host);
        Assert.Equal("a", Assert.Single(ApplyPlanner.Plan(Facts(late, Blank("b"), Blank("c"))).Problems).Host);
        AssertSteps(Facts(late with { ClockError = TimeSpan.FromMinutes(2) }, Blank("b")), "Create a", "Join b");
    }

    [Fact]
    public void A_preflight_error_on_a_new_host_stops_all_hosts()
    {
        PreflightItem[] findings = [new("host", "error", "Port in use", ["the fix"])];

        AssertRefused(Facts(Blank("a"), Blank("b") with { Preflight = findings }), "Port in use\nthe fix");
        AssertSteps(Running("a", Member("a") with { Preflight = findings }, Blank("b")), "Join b");
    }

    [Fact]
    public void An_upgrade_precedes_packages_and_joins_and_a_downgrade_must_be_allowed()
    {
        var facts = Running("a", Member("a") with { ToInstall = "deb" }, Blank("b"));
        var downgrade = facts with { Upgrade = From("0.3.0") };
        string[] steps = ["Upgrade ", "Install a", "Join b"];

        AssertSteps(facts with { Upgrade = From("0.1.0") }, steps);
        AssertRefused(
            facts with
            {
                Upgrade = From("0.1.0") with { Checks = [new("x", CheckResult.Refused, "paused")] },
            },
            "paused"
        );
        AssertRefused(downgrade, "--allow-downgrade");
        AssertSteps(downgrade with { Options = facts.Options with { AllowDowngrade = true } }, steps);

        static UpgradePlan From(string version) =>
            new() { Program = s_release, Machines = [new("a", "server", null, Binary(version), [1])] };
    }

    [Fact]
    public void Only_differing_host_settings_are_sent_and_fixed_ones_are_refused()
    {
        var host = Member("a");
        host = host with
        {
            Spec = host.Spec with
            {
                Settings = new Dictionary<string, string> { ["zone"] = "x", ["maxPods"] = "9" },
            },
        };

        Assert.Equal(
            ["zone@a"],
            Running("a", Changed(host, m => m with { DifferingSettings = ["zone"] })).SettingsToApply().Keys
        );
        Assert.Equal(
            ["maxPods@a"],
            (Running("a", host) with { SettingChanges = [new("maxPods", "9", "50")] }).SettingsToApply().Keys
        );
        AssertRefused(Running("a", Changed(host, m => m with { DifferingSettings = ["podCIDR"] })), "podCIDR differs");
    }

    [Fact]
    public void Sections_follow_the_joins_and_need_a_release_that_knows_them()
    {
        var sections = FileCluster
            .Read("storage: {enabled: true}", "{name: a, role: server, ssh: a, disks: [{size: 9Gi}]}")
            .Sections;

        AssertSteps(With(true, "a", "b", "c"), "Create a", "Join b", "Join c", "Update a", "Update ");
        AssertRefused(With(true, "a", "b"), "needs three nodes");
        AssertRefused(With(false, "a", "b", "c"), "only hosts and settings");

        ApplyFacts With(bool isKnown, params string[] names)
        {
            var hosts = names
                .Select(name => Blank(name))
                .Select(host => host with { Machine = host.Machine with { KnowsSections = isKnown } });
            var facts = Facts([.. hosts]);
            return facts with { File = facts.File with { Sections = sections } };
        }
    }

    [Theory]
    [InlineData("{size: 9Gi}", "one copy on each of a and b")]
    [InlineData("{size: 9Gi}, {size: 8Gi}", "two copies on each of a and b")]
    public void Two_servers_and_a_witness_get_a_plan_with_the_space_and_the_risk(string disks, string layout)
    {
        string[] servers = [.. "ab".Select(name => $"{{name: {name}, role: server, ssh: {name}, disks: [{disks}]}}")];
        var sections = FileCluster.Read("storage: {enabled: true}", string.Join(", ", servers)).Sections;
        HostFacts[] hosts = [Blank("a"), Blank("b"), Blank("w", MachineRole.Witness)];
        var facts = Facts([
            .. hosts.Select(host =>
                host with
                {
                    Machine = host.Machine with { KnowsSections = true, MissingWitnessPackages = ["ceph-mon"] },
                }
            ),
        ]);
        facts = facts with { File = facts.File with { Sections = sections } };

        Assert.Contains(layout, ApplyPlanner.Plan(facts).Steps[^1].Description, StringComparison.Ordinal);
        Assert.Equal(["ceph-mon"], facts.Hosts[^1].StoragePackages(facts.File));
    }

    [Fact]
    public void A_cluster_of_an_older_release_keeps_its_sections_with_a_warning()
    {
        var facts = Running("abc", Member("a"), Member("b"), Member("c"));
        facts = facts with { File = facts.File with { FromCluster = ["notifyToken"] } };

        AssertSteps(facts);
        Assert.Contains(
            "only hosts and settings",
            Assert.Single(ApplyPlanner.Plan(facts).Warnings).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_disks_of_a_host_that_leaves_are_not_erased_unannounced()
    {
        AssertRefused(Leaving(MachineRole.Worker), "trireme storage remove b");
        Assert.Contains(
            "ERASE",
            Assert.Single(ApplyPlanner.Plan(Leaving(MachineRole.Server)).Steps).Description,
            StringComparison.Ordinal
        );

        static ApplyFacts Leaving(MachineRole role)
        {
            var facts = Running("ab", Member("a"), Marked(Member("b", role), HostPresence.Absent));
            var state = new LiveState(new() { ["storage.disks//dev/sdb@b"] = "{}" }, [], null);
            return facts with { Cluster = facts.Cluster! with { State = state } };
        }
    }

    [Fact]
    public void Ceph_is_installed_where_storage_needs_it()
    {
        var file = FileCluster.Read(
            "storage: {enabled: true}",
            $"{FileCluster.Host}, {{name: d, role: worker, ssh: d, disks: [{{size: 9Gi}}]}}"
        );
        string[] all = ["ceph-common", "ceph-osd", "xfsprogs"];

        Assert.Equal(all, Needs(Member("a"), file));
        Assert.Equal(all, Needs(Member("d", MachineRole.Worker), file));
        Assert.Equal(["ceph-common", "xfsprogs"], Needs(Blank("w", MachineRole.Worker), file));
        Assert.Empty(Needs(Member("w", MachineRole.Worker), file));
        Assert.Empty(Needs(Blank("a"), FileCluster.Read("")));

        IReadOnlyList<string> Needs(HostFacts host, ClusterFile wanted) =>
            (
                host with
                {
                    Machine = host.Machine with { MissingCephPackages = all[..2], MissingMountPackages = all[2..] },
                }
            ).StoragePackages(wanted);
    }

    private static void AssertSteps(ApplyFacts facts, params string[] expected)
    {
        var plan = ApplyPlanner.Plan(facts);
        Assert.Empty(plan.Problems);
        Assert.Equal(expected, plan.Steps.Select(step => $"{step.Action} {step.Host}"));
    }

    private static void AssertRefused(ApplyFacts facts, string reason)
    {
        var plan = ApplyPlanner.Plan(facts);
        Assert.Empty(plan.Steps);
        Assert.Contains(reason, Assert.Single(plan.Problems).Message, StringComparison.Ordinal);
    }

    private static ProgramId Binary(string version)
    {
        Assert.True(ProgramHash.TryParse(new string('a', 64), out var hash));
        Assert.True(ProgramVersion.TryParse($"v1.36.0+trireme.{version}", out var parsed));
        return new(hash, parsed);
    }

    private static HostFacts Blank(string name, MachineRole role = MachineRole.Server) =>
        new(new HostSpec(name, role, new(name)), new MachineFacts($"address-{name}", s_release, null));

    private static HostFacts Member(string name, MachineRole role = MachineRole.Server) =>
        Changed(Blank(name, role), _ => new(name, role, ["ca"]) { HasServerKeys = role == MachineRole.Server });

    private static HostFacts Changed(HostFacts host, Func<MemberFacts, MemberFacts> change) =>
        host with
        {
            Machine = host.Machine with { Member = change(host.Member!) },
        };

    private static HostFacts Marked(HostFacts host, HostPresence presence) =>
        host with
        {
            Spec = host.Spec with { Presence = presence },
        };

    private static ApplyFacts Facts(params HostFacts[] hosts) =>
        new(
            new ClusterFile("shop", "/release", [.. hosts.Select(host => host.Spec)]),
            new ApplyOptions("/kubeconfig"),
            [.. hosts.Where(host => host.Spec.Presence != HostPresence.Lost)]
        );

    // Each letter names a machine that the cluster lists as Ready.
    private static ApplyFacts Running(string machines, params HostFacts[] hosts) =>
        Facts(hosts) with
        {
            Cluster = new("id", [.. machines.Select(name => new ClusterMachine($"{name}", $"address-{name}", true))]),
        };

    private static ApplyFacts Down(ApplyFacts facts, string name) =>
        facts with
        {
            Cluster = new(
                "id",
                [.. facts.Cluster!.Machines.Select(machine => machine with { IsReady = machine.Name != name })]
            ),
        };
}
