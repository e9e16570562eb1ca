using Trireme.Cluster.Apply;
using Trireme.Commands.Setup;
using Trireme.Lab;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Tests.Commands;

public class ClusterFileCommandTests
{
    [Fact]
    public void A_lab_has_a_machine_for_each_host_that_stays()
    {
        const string Yaml = """
            apiVersion: trireme.dev/v1alpha1
            kind: Cluster
            name: shop
            release: missing
            settings: {podCIDR: "10.7.0.0/16,fd00:7::/48", serviceCIDR: "10.8.0.0/16,fd00:8::/112"}
            hosts:
              - {name: web-10, role: worker, ssh: a}
              - {name: web-2, role: worker, ssh: b, zone: east}
              - {name: old, role: server, ssh: c, state: absent}
              - {name: pi-1, role: witness, ssh: d, zone: office}
              - {name: pi-2, role: witness, ssh: e}
              - {name: main.example.org, role: server, ssh: f, zone: west}
            """;
        var file = new LabFile(ClusterFileReader.Read(Yaml, "cluster.yaml", "/base"));
        var plan = new LabPlan("lab", file.Servers, file.Workers, 3, false, false, file.HasWitness, file.Family);

        var spec = (plan with { MachineZones = file.Zones }).Lay(1);

        Assert.Equal(LabFamily.Dual, spec.Family);
        Assert.Equal(
            ["main.example.org server-1 west", "web-2 worker-1 east", "web-10 worker-2 ", "pi-1 witness-1 office"],
            file.MachinesIn(spec).Select(host => $"{host.Key} {host.Value} {spec.Machine(host.Value).Zone}")
        );
        Assert.True(file.Fits(spec));
        Assert.False(file.Fits(plan.Lay(1)));
    }

    [Fact]
    public void Exported_secrets_are_private_and_replace_no_other_value()
    {
        using var folder = new TempDirectory();
        var (token, hook) = (folder["secrets/notifyToken"], folder["secrets/webhooks/a.conf"]);
        ClusterExportCommand.SaveSecrets(new Dictionary<string, string> { [token] = "first" });

        var changed = new Dictionary<string, string> { [hook] = "new", [token] = "second" };
        Assert.Throws<ConfigurationException>(() => ClusterExportCommand.SaveSecrets(changed));

        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(token));
        Assert.Equal("first", File.ReadAllText(token));
        Assert.False(File.Exists(hook));
    }
}
