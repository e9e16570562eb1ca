using Trireme.Api.Documents;
using Trireme.Client.Configuration;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>The workstation's kubeconfig and recovery key. What belongs to another cluster is never replaced.</summary>
internal sealed class CredentialFiles(string kubeconfig, string name)
{
    private const string IdExtension = "trireme.dev/cluster-id";

    /// <summary>Set by <see cref="Save"/> until the user has moved the key away.</summary>
    public string? RecoveryKeyFile { get; private set; }

    private string User => $"{name}-admin";

    private string Folder => Path.GetDirectoryName(kubeconfig)!;

    /// <summary>The cluster that an earlier run saved under this name.</summary>
    /// <exception cref="ConfigurationException">The file is no kubeconfig, or uses the name otherwise.</exception>
    public string? KnownClusterId() => IdIn(Load());

    /// <summary>Fails now rather than after the cluster is created.</summary>
    public void EnsureWritable()
    {
        var probe = $"{kubeconfig}.{Environment.ProcessId}.probe";
        PrivateFile.Write(probe, "");
        File.Delete(probe);
    }

    /// <summary>Adds or refreshes this cluster's entries, and the first time saves the recovery key.</summary>
    public void Save(ClusterCredentials credentials)
    {
        var root = Load();
        var before = root.Clone();
        var known = IdIn(root);
        if (known is not null && known != credentials.ClusterId)
        {
            throw NameTaken();
        }

        // Before the kubeconfig, which tells later runs that the user has the key and may have moved it.
        if (credentials.RecoveryKey is { } key)
        {
            var path = PathFor($"{name}.recovery-key", key + "\n");
            if (known is null)
            {
                PrivateFile.Write(path, key + "\n", durable: true);
            }

            RecoveryKeyFile = File.Exists(path) ? path : null;
        }

        // Rewriting a file drops its comments.
        if (known is null && before.Count > 0)
        {
            var original = InputFile.Read(kubeconfig);
            PrivateFile.Write(PathFor($"{Path.GetFileName(kubeconfig)}.bak", original), original, durable: true);
        }

        Merge(root, credentials);
        if (!ApiNode.DeepEquals(before, root))
        {
            var file = new FileInfo(kubeconfig);
            var target = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true)!;
            PrivateFile.Write(target.FullName, YamlDocuments.ToYaml(root), durable: true);
        }
    }

    private void Merge(ApiObject root, ClusterCredentials credentials)
    {
        var admin = YamlDocuments.ParseSettings(credentials.Kubeconfig);
        var source = (ApiObject)admin["clusters"]![0]!["cluster"]!;
        root["apiVersion"] ??= "v1";
        root["kind"] ??= "Config";
        var cluster = Entry(root, "cluster", name);
        var record = Entry(cluster, "extension", IdExtension);

        // An address that the user changed, to a tunnel for example, stays.
        if (cluster["server"] is null || cluster.GetString("server") == record.GetString("server"))
        {
            cluster["server"] = source["server"];
        }

        cluster["certificate-authority-data"] = source["certificate-authority-data"];
        record["uid"] = credentials.ClusterId;
        record["server"] = source["server"];
        var servers = credentials.Servers.Prepend(cluster.GetString("server") ?? "").Distinct();
        Entry(cluster, "extension", Kubeconfig.ServersExtension).Set("servers", ApiArray.OfStrings(servers));

        var user = Entry(root, "user", User);
        foreach (var (key, value) in (ApiObject)admin["users"]![0]!["user"]!)
        {
            user.Set(key, value);
        }

        var context = Entry(root, "context", name);
        context["cluster"] ??= name;
        context["user"] ??= User;
        if (string.IsNullOrEmpty(root.GetString("current-context")))
        {
            root.Set("current-context", name);
        }
    }

    /// <summary>A path beside the kubeconfig that is free or already holds this content.</summary>
    private string PathFor(string fileName, string content)
    {
        var path = Path.Combine(Folder, fileName);
        for (var copy = 2; File.Exists(path) && File.ReadAllText(path) != content; copy++)
        {
            path = Path.Combine(Folder, $"{fileName}.{copy}");
        }

        return path;
    }

    private ApiObject Load()
    {
        // Saving renames a new file into place, which would replace /dev/null or /dev/stdout.
        if (Folder is "/dev" or "/dev/fd")
        {
            throw new ConfigurationException($"--kubeconfig {kubeconfig} must be a regular file");
        }

        var text = Path.Exists(kubeconfig) ? InputFile.Read(kubeconfig) : "";
        if (string.IsNullOrWhiteSpace(text))
        {
            return new ApiObject();
        }

        string[] lists = ["clusters", "users", "contexts"];
        return
            InputDocuments.ParseSingle(text, kubeconfig).Root is ApiObject root
            && root.GetString("kind") == "Config"
            && lists.All(list => root[list] is null or ApiArray)
            ? root
            : throw new ConfigurationException($"{kubeconfig} is not a kubeconfig: use another --kubeconfig");
    }

    private string? IdIn(ApiObject root)
    {
        var cluster = Find(root, "cluster", name);
        var id = Find(cluster?.GetObject("cluster"), "extension", IdExtension)?.Find("extension", "uid")?.AsString();
        var isUsed = (cluster ?? Find(root, "user", User) ?? Find(root, "context", name)) is not null;
        return id is null && isUsed ? throw NameTaken() : id;
    }

    private ConfigurationException NameTaken() =>
        new($"{kubeconfig} already uses \"{name}\" or \"{User}\" for something else: use another name or --kubeconfig");

    private static ApiObject? Find(ApiObject? parent, string kind, string entryName) =>
        parent?.GetArray(kind + "s")?.Objects.FirstOrDefault(entry => entry.GetString("name") == entryName);

    private static ApiObject Entry(ApiObject parent, string kind, string entryName)
    {
        if (Find(parent, kind, entryName) is not { } entry)
        {
            entry = new ApiObject { { "name", entryName } };
            parent.GetOrAddArray(kind + "s").Add(entry);
        }

        return entry.GetOrAddObject(kind);
    }
}
