using System.CommandLine;
using Trireme.Api.Documents;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Recovery;
using Trireme.Cluster.Snapshots;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary>The flags with which <c>cluster apply</c> restores a lost site.</summary>
internal sealed class RecoveryFlags
{
    private readonly Option<RecoveryKey?> _key = SnapshotOptions.Key();
    private readonly Option<string?> _target = new("--restore-from")
    {
        Description = "Restore a lost cluster on bare hosts from s3://BUCKET/PREFIX, or a directory on them",
        HelpName = "TARGET",
    };
    private readonly Option<string?> _backup = new("--backup")
    {
        Description = "With --restore-from, a name from 'trireme backup list' instead of the latest",
        HelpName = "NAME",
    };
    private readonly Option<bool> _allowEmpty = new("--allow-empty-volumes")
    {
        Description = "With --restore-from, give claims without a backup empty volumes",
    };

    public void AddTo(Command command)
    {
        _key.Description =
            "With --restore-from, the recovery key [default: the content of NAME.recovery-key beside the file]";
        Array.ForEach<Option>([_target, _key, _backup, _allowEmpty], command.Add);
    }

    public RecoverySource? Read(ParseResult parsed, ClusterFile file, string folder)
    {
        if (parsed.GetValue(_target) is not { } target)
        {
            var stray = new Option[] { _key, _backup, _allowEmpty }.FirstOrDefault(flag =>
                parsed.GetResult(flag) is { Implicit: false }
            );
            return stray is null ? null : throw new UsageException($"{stray.Name} needs --restore-from");
        }

        if (!SnapshotTargets.IsRemote(target) && !Path.IsPathRooted(target))
        {
            throw new UsageException("--restore-from must be s3://BUCKET/PREFIX, or an absolute path on the hosts");
        }

        var key = parsed.GetValue(_key) ?? ReadKey(Path.Combine(folder, $"{file.Name}.recovery-key"));
        var place = SnapshotTargets.WithOptionsOf(target, file.Settings.GetValueOrDefault("snapshotTarget"));
        return new RecoverySource(place, key.ToString(), parsed.GetValue(_backup) ?? SavedCluster.Latest)
        {
            AllowEmptyVolumes = parsed.GetValue(_allowEmpty),
        }.WithCredentials(file.Settings);
    }

    private static RecoveryKey ReadKey(string path) =>
        File.Exists(path) && RecoveryKey.TryParse(InputFile.Read(path).Trim(), out var key)
            ? key
            : throw new UsageException(
                $"--restore-from needs the recovery key: pass --recovery-key, or put it into {path}"
            );
}
