using System.Text;
using System.Text.Json;
using Trireme.Api.Documents;

namespace Trireme.Packaging;

/// <summary>The parts as a software bill of materials: https://cyclonedx.org/docs/1.6/json/.</summary>
/// <remarks>It has neither a time nor a serial number, so that one program always gives the same.</remarks>
internal static class CycloneDx
{
    /// <summary>The document, as indented JSON.</summary>
    public static string Of(Parts parts)
    {
        var program = Component("application", "trireme", $"pkg:generic/trireme@{parts.Version}?arch={parts.Architecture}", Parts.License);
        program["version"] = parts.Version;
        program["properties"] = Properties(("kubernetes", parts.Kubernetes), ("commit", parts.Commit));
        List<ApiObject> components = [.. parts.Packages.Select(Describe), .. parts.Engines.Select(Describe)];
        var document = new ApiObject
        {
            ["bomFormat"] = "CycloneDX",
            ["specVersion"] = "1.6",
            ["version"] = 1,
            ["metadata"] = new ApiObject { ["component"] = program },
            ["components"] = new ApiArray(components),
            ["dependencies"] = new ApiArray { new ApiObject { ["ref"] = program.GetString("purl"), ["dependsOn"] = ApiArray.OfStrings(components.Select(c => c.GetString("purl")!)) } },
        };

        using var text = new MemoryStream();
        using (var json = new Utf8JsonWriter(text, new JsonWriterOptions { Indented = true }))
        {
            document.Write(json);
        }

        return Encoding.UTF8.GetString(text.ToArray());
    }

    private static ApiObject Describe(PackagePart package)
    {
        var component = Component("library", package.Name, $"pkg:nuget/{package.Name}@{package.Version}", package.License);
        component["version"] = package.Version;
        component["scope"] = "required";
        component["copyright"] = package.Copyright;
        component["hashes"] = new ApiArray { new ApiObject { ["alg"] = "SHA-512", ["content"] = package.Sha512 } };
        return component;
    }

    // "optional" is the standard's word for what is not installed along.
    private static ApiObject Describe(EnginePart engine)
    {
        var version = engine.Bundled is null ? "" : "@" + Uri.EscapeDataString(engine.Bundled.Version);
        var component = Component("application", engine.Name, $"pkg:deb/debian/{engine.Package}{version}", engine.License);
        component["scope"] = engine.Bundled is null ? "optional" : "required";
        if (engine.Bundled is { } package)
        {
            component["version"] = package.Version;
            component["description"] = "Bundled in lib/trireme-engines. The hash is that of the Debian package it was made from";
            component["hashes"] = new ApiArray { new ApiObject { ["alg"] = "SHA-256", ["content"] = package.Sha256 } };
        }

        component["properties"] = Properties(("minimum", engine.Minimum), ("below", engine.Below));
        return component;
    }

    private static ApiObject Component(string type, string name, string purl, string license) => new()
    {
        ["type"] = type,
        ["name"] = name,
        ["bom-ref"] = purl,
        ["purl"] = purl,
        ["licenses"] = new ApiArray { new ApiObject { ["license"] = new ApiObject { ["id"] = license } } },
    };

    private static ApiArray Properties(params (string Name, string? Value)[] properties) =>
        new(properties.Where(p => p.Value is not null).Select(p => new ApiObject { ["name"] = "trireme:" + p.Name, ["value"] = p.Value }));
}
