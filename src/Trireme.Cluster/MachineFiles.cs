using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>A machine's <c>config.yaml</c> and <c>state.yaml</c>, read as a consistent pair.</summary>
internal sealed class MachineFiles
{
    private const string StateKind = "MachineState";
    private const string MirroredKey = "mirrored";
    private const string OverridesKey = "overrides";
    private const string ClusterKey = "cluster";
    private const int WouldBlock = 11; // EWOULDBLOCK

    private const string StateHeader = """
        # Written by Trireme. An override applies until you change that setting in config.yaml.

        """;

    private static readonly TimeSpan s_lockTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_lockRetry = TimeSpan.FromMilliseconds(10);

    private readonly string? _stateText;
    private readonly bool _isNew;

    private MachineFiles(MachineDirectory directory, string configText, string? stateText, bool isNew)
    {
        Directory = directory;
        ConfigText = configText;
        _stateText = stateText;
        _isNew = isNew;
        Settings = Parse(configText, directory.Config);
        State = stateText is null
            ? new ApiObject { { "apiVersion", "trireme.dev/v1alpha1" }, { "kind", StateKind } }
            : ParseState(stateText, directory.State);
        IsMirrored = Settings.ContainsKey("components") && (!HasState || State.GetString(MirroredKey) == "true");
    }

    public MachineDirectory Directory { get; }

    /// <summary><c>config.yaml</c> as it was read.</summary>
    public string ConfigText { get; }

    /// <summary>The values of <c>config.yaml</c>.</summary>
    public ApiObject Settings { get; }

    /// <summary>The values of <c>state.yaml</c>. Those that a later version added are written back.</summary>
    public ApiObject State { get; }

    public bool HasState => _stateText is not null;

    /// <summary>Whether <c>config.yaml</c> held a copy of the state when it was read.</summary>
    /// <remarks>
    /// Older binaries read and write only that file. A rolling upgrade leaves the older binary installed: it remains the
    /// CLI, and it takes over without notice if the new supervisor keeps crashing. So the copy must be current at all
    /// times, and it wins over <c>state.yaml</c>. Only the lines whose values change are edited.
    /// </remarks>
    public bool IsMirrored { get; }

    /// <summary>The files of a machine that is being set up.</summary>
    public static MachineFiles New(MachineDirectory directory, string configText) =>
        new(directory, configText, stateText: null, isNew: true);

    public static MachineFiles Read(MachineDirectory directory) => TryRead(directory) ?? throw NotSetUp(directory);

    /// <summary>Needs no lock, so that it works on a full disk and beside a writer that hangs.</summary>
    public static MachineFiles? TryRead(MachineDirectory directory)
    {
        while (TextOf(directory.Config) is { } config)
        {
            var state = TextOf(directory.State);
            if (TextOf(directory.Config) != config)
            {
                continue;
            }

            var files = new MachineFiles(directory, config, state, isNew: false);
            var hasLostState =
                files is { HasState: false, IsMirrored: false } && Path.Exists(Path.Combine(directory.Etcd, "member"));
            return hasLostState
                ? throw new ConfigurationException(
                    $"{directory.State} is missing, but {directory.Etcd} holds etcd data: restore the file, "
                        + "or erase this machine's data with 'trireme reset'"
                )
                : files;
        }

        return null;
    }

    /// <summary>Takes the lock that every writer holds from reading the files to writing them.</summary>
    public static FileStream Lock(MachineDirectory directory)
    {
        using var pause = new ManualResetEventSlim();
        for (var waited = TimeSpan.Zero; ; waited += s_lockRetry)
        {
            try
            {
                return PrivateFile.Lock(directory.StateLock);
            }
            catch (DirectoryNotFoundException)
            {
                throw NotSetUp(directory);
            }
            catch (IOException e) when (e.HResult == WouldBlock && waited < s_lockTimeout)
            {
                pause.Wait(s_lockRetry);
            }
        }
    }

    /// <summary>A setting's override, unless the operator has changed the setting since; else the operator's value.</summary>
    public ApiNode? ValueInEffect(string key) =>
        State.Find(OverridesKey, key) is ApiObject entry && entry.GetString("replaces") == ConfiguredText(key)
            ? entry["value"]
            : ConfiguredValue(key);

    /// <summary>The value in <c>config.yaml</c>, or the cluster's if that file does not have the key.</summary>
    public ApiNode? ConfiguredValue(string key) =>
        Settings.ContainsKey(key) ? Settings[key] : State.Find(ClusterKey, key);

    public void SetClusterValues(IReadOnlyDictionary<string, string> values)
    {
        var cluster = new ApiObject();
        foreach (var (key, value) in values)
        {
            cluster.SetOrRemove(key, value);
        }

        State[ClusterKey] = cluster.Count > 0 ? cluster : null;
    }

    /// <summary>Replaces a setting's values in <see cref="State"/>, which must not be written afterwards.</summary>
    public void Hide(string key)
    {
        foreach (var section in new[] { State.GetObject(ClusterKey), State.GetObject(OverridesKey) })
        {
            if (section?.ContainsKey(key) == true)
            {
                section.Set(key, MachineConfig.Hidden);
            }
        }
    }

    /// <summary>Overrides a setting. The empty string stands for its default; null removes the override.</summary>
    public void SetOverride(string key, string? value)
    {
        var overrides = State.GetOrAddObject(OverridesKey);
        if (value is null)
        {
            overrides.Remove(key);
            return;
        }

        var entry = new ApiObject { { "value", value } };
        if (ConfiguredText(key) is { } configured)
        {
            entry.Add("replaces", configured);
        }

        overrides.Set(key, entry);
    }

    public void SetMirrored(bool mirrored)
    {
        // Always the last key, so that its absence reveals a truncated file.
        State.Remove(MirroredKey);
        State.Add(MirroredKey, mirrored ? "true" : "false");
    }

    /// <summary>Writes what has changed, in an order that a power cut may interrupt anywhere.</summary>
    public void Write()
    {
        // The copy must be complete before state.yaml says that it counts.
        if (State.GetString(MirroredKey) == "true")
        {
            WriteConfig();
            WriteState();
        }
        else
        {
            WriteState();
            WriteConfig();
        }
    }

    private void WriteState()
    {
        var text = StateHeader + YamlDocuments.ToYaml(State);
        if (text != _stateText)
        {
            PrivateFile.Write(Directory.State, text, durable: true);
        }
    }

    private void WriteConfig()
    {
        if (_isNew)
        {
            PrivateFile.Write(Directory.Config, ConfigText, durable: true);
            return;
        }

        var text = YamlLineEditor.TryEdit(ConfigText, Settings);
        if (text is null)
        {
            PrivateFile.Write(Directory.Config + ".orig", ConfigText, durable: true);
            text = YamlDocuments.ToYaml(Settings);
        }

        if (text != ConfigText)
        {
            var target = File.ResolveLinkTarget(Directory.Config, returnFinalTarget: true)?.FullName;
            PrivateFile.Write(target ?? Directory.Config, text, durable: true);
        }
    }

    // A key without a value differs from an absent one: it is how an operator resets a learned setting to its default.
    private string? ConfiguredText(string key) =>
        Settings.ContainsKey(key) ? Settings.GetString(key) ?? Settings.GetArray(key)?.ToString() ?? "" : null;

    private static string? TextOf(string path) => File.Exists(path) ? File.ReadAllText(path) : null;

    private static ApiObject ParseState(string text, string path)
    {
        var state = Parse(text, path);
        var isComplete = state.GetString("kind") == StateKind && state.GetString(MirroredKey) is "true" or "false";
        return isComplete ? state : throw Damaged(path, $"it is not a complete {StateKind}");
    }

    private static ApiObject Parse(string text, string path)
    {
        try
        {
            return YamlDocuments.ParseSettings(text);
        }
        catch (ApiDocumentException e)
        {
            throw Damaged(path, e.Message.TrimEnd('.'));
        }
    }

    private static ConfigurationException Damaged(string path, string reason) =>
        new($"{path} is damaged ({reason}): fix or restore it, or erase this machine's data with 'trireme reset'");

    private static ConfigurationException NotSetUp(MachineDirectory directory) =>
        new($"{directory.Config} does not exist: run 'trireme init' or 'trireme join' first");
}
