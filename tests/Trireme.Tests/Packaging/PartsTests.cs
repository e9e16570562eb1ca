using Trireme.Api.Documents;
using Trireme.Cluster.Engines;
using Trireme.Packaging;

namespace Trireme.Tests.Packaging;

public sealed class PartsTests
{
    private readonly Parts _parts = Parts.Read();

    [Fact]
    public void The_program_names_every_package_of_which_it_loads_a_file_and_no_other()
    {
        var loaded = ApiNode.Parse(File.ReadAllBytes(Path.Combine(AppContext.BaseDirectory, "trireme.deps.json")));
        var packages = loaded["targets"]![loaded.Find("runtimeTarget", "name")!.AsString()!]!.AsObject()!
            .Where(p => loaded.Find("libraries", p.Key, "type")!.AsString() == "package" && (p.Value["runtime"] ?? p.Value["runtimeTargets"] ?? p.Value["native"]) is not null)
            .Select(p => p.Key).Order(StringComparer.Ordinal).ToList();

        Assert.NotEmpty(packages);
        Assert.Equal(packages, _parts.Packages.Select(p => $"{p.Name}/{p.Version}").Order(StringComparer.Ordinal));
    }

    [Fact]
    public void The_bill_of_materials_has_packages_and_engines_with_their_licences()
    {
        var bill = ApiNode.Parse(CycloneDx.Of(_parts));
        var components = bill["components"]!.AsArray()!.Objects.ToDictionary(c => c.GetString("name")!);
        var protobuf = components["Google.Protobuf"];

        Assert.Equal(_parts.Packages.Count + Engine.All.Count, components.Count);
        Assert.Equal(components.Values.Select(c => c.GetString("bom-ref")), bill["dependencies"]![0]!["dependsOn"]!.AsArray()!.Strings);
        Assert.Equal("pkg:nuget/Google.Protobuf@" + protobuf.GetString("version"), protobuf.GetString("purl"));
        Assert.Equal("BSD-3-Clause", protobuf["licenses"]![0]!.Find("license", "id")!.AsString());
        Assert.Matches("^[0-9a-f]{128}$", protobuf["hashes"]![0]!["content"]!.AsString());
        Assert.Equal(("required", "optional"), (protobuf.GetString("scope"), components["etcd"].GetString("scope")));
    }

    [Fact]
    public void The_notices_name_every_holder_and_have_the_text_of_every_licence()
    {
        var notices = _parts.Notices();

        Assert.All(_parts.Packages, p => Assert.Matches($@"\n{p.Name} {p.Version}: \S", notices));
        Assert.All(
            ["TERMS AND CONDITIONS FOR USE", "Permission is hereby granted", "Neither the name of the copyright holder", "==== Notices of "],
            words => Assert.Contains(words, notices, StringComparison.Ordinal));
    }
}
