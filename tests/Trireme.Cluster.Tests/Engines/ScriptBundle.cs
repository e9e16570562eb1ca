using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Tests.Engines;

/// <summary>Makes bundles whose programs are scripts that print their version.</summary>
internal static class ScriptBundle
{
    /// <summary>The program <paramref name="unbound"/> fails as if a library lacked one of its functions.</summary>
    public static EngineBundle Create(string root, string etcd, string containerd = "2.1.9", string? unbound = null)
    {
        var versions = new Dictionary<Engine, string> { [Engine.Etcd] = etcd, [Engine.Containerd] = containerd };
        var packages = new List<EnginePackage>();
        var files = new List<EngineFile>();
        foreach (var engine in Engine.All)
        {
            var version = versions.GetValueOrDefault(engine, engine.Minimum.ToString());
            packages.Add(new EnginePackage(engine.Package, version, ""));
            foreach (var path in engine.Paths)
            {
                var file = EngineBundle.Prepare(root, path);
                var check = path == unbound ? "[ -z \"$LD_BIND_NOW\" ]" : "";
                File.WriteAllText(file, $"#!/bin/sh\necho {path} {version}\n{check}\n");
                files.Add(new EngineFile(path, EngineFolder.HashOf(file)!));
            }
        }

        return Save(root, new EngineSet(default, "Trireme bundle", packages, files));
    }

    public static EngineBundle Save(string root, EngineSet set)
    {
        File.WriteAllBytes(Path.Combine(root, EngineSet.FileName), EngineManifest.Serialize(set));
        return new EngineBundle(root, set);
    }

    /// <summary>What the installed etcd and containerd say when they are run.</summary>
    public static string VersionsIn(EngineFolder folder)
    {
        var choice = new EngineChoice(null, folder);
        return $"{choice.VersionOf(Engine.Etcd)} {choice.VersionOf(Engine.Containerd)}";
    }
}
