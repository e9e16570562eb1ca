using System.Net;
using System.Reflection;
using System.Text;
using System.Text.Json.Serialization;
using Trireme.Api;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Packaging;
using Trireme.Primitives;

namespace Trireme.Packaging;

/// <summary>What this program is made of; the same on every machine. The JSON of <c>trireme version</c>; fields are only ever added.</summary>
/// <param name="Version">Trireme's own.</param>
/// <param name="Kubernetes">The version whose API is served.</param>
/// <param name="Commit">What was checked out when it was built; null where the build did not know.</param>
/// <param name="Architecture">The processor, by the name that Kubernetes and Debian have for it.</param>
/// <param name="Packages">What is inside, by name.</param>
/// <param name="Engines">The programs that a release bundles with it.</param>
internal sealed record Parts(string Version, string Kubernetes, string? Commit, string Architecture, IReadOnlyList<PackagePart> Packages, IReadOnlyList<EnginePart> Engines)
{
    /// <summary>Of Trireme itself, as SPDX names it.</summary>
    public const string License = "Apache-2.0";

    private static Assembly Program => typeof(Parts).Assembly;

    /// <summary>Reads what <c>Parts.targets</c> has noted during the build.</summary>
    /// <param name="bundle">The engines beside the binary, if there are any.</param>
    public static Parts Read(EngineSet? bundle = null) => new(
        ProductVersion.Trireme,
        ProductVersion.Kubernetes,
        Program.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+').ElementAtOrDefault(1),
        CpuArchitecture.This,
        [.. Resource("parts")!.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(PackagePart.Parse).OrderBy(p => p.Name, StringComparer.OrdinalIgnoreCase)],
        [.. Engine.All.Select(e => new EnginePart(e.Name, e.Package, e.Minimum.ToString(), e.Below.ToString(), e.License, bundle?.Packages.FirstOrDefault(p => p.Name == e.Package)))]);

    /// <summary>What licences ask to be handed on with the program: who holds the rights, each licence's text, and the packages' notices of what is inside them.</summary>
    public string Notices()
    {
        var text = new StringBuilder();
        var holders = Packages.Select(p => (p.License, Line: $"{p.Name} {p.Version}: {p.Copyright}")).Prepend((License, Line: $"Trireme {Version}: The Trireme authors"));
        foreach (var license in holders.GroupBy(h => h.License))
        {
            Add(license.Key, $"{string.Join('\n', license.Select(h => h.Line))}\n\n{Resource("licenses/" + license.Key)}");
        }

        foreach (var notice in Packages.GroupBy(p => Resource("notices/" + p.Name), p => p.Name).Where(n => n.Key is not null))
        {
            Add($"Notices of {string.Join(", ", notice)}", notice.Key!);
        }

        return text.ToString();

        void Add(string title, string body) => text.Append("==== ").Append(title).Append("\n\n").Append(body.TrimEnd()).Append("\n\n");
    }

    private static string? Resource(string name)
    {
        using var reader = Program.GetManifestResourceStream(name) is { } stream ? new StreamReader(stream) : null;
        return reader?.ReadToEnd().ReplaceLineEndings("\n");
    }
}

/// <summary>A NuGet package with code that the program was made of.</summary>
/// <param name="Name">Its id.</param>
/// <param name="Version">As restored.</param>
/// <param name="License">As SPDX names it.</param>
/// <param name="Copyright">In the package's words.</param>
/// <param name="Sha512">Of the package's file, in hexadecimal digits.</param>
internal sealed record PackagePart(string Name, string Version, string License, string Copyright, string Sha512)
{
    /// <summary>Reads <c>NAME|VERSION|LICENCE|HASH|COPYRIGHT</c>, with the hash in Base64 and the copyright as XML has it.</summary>
    public static PackagePart Parse(string line)
    {
        var fields = line.Split('|', 5);
        return new(fields[0], fields[1], fields[2], WebUtility.HtmlDecode(fields[4]), Convert.ToHexStringLower(Base64Text.Decode(fields[3])));
    }
}

/// <summary>An engine, and the versions of it that this program installs.</summary>
/// <param name="Name">As people call it.</param>
/// <param name="Package">The Debian package that brings it.</param>
/// <param name="Minimum">The oldest.</param>
/// <param name="Below">The first that is too new.</param>
/// <param name="License">As SPDX names it.</param>
/// <param name="Bundled">The package that the bundled engine was made from; null without a bundle.</param>
internal sealed record EnginePart(string Name, string Package, string Minimum, string Below, string License, EnginePackage? Bundled);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(Parts))]
internal sealed partial class PartsJson : JsonSerializerContext;
