using System.CommandLine;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Import;
using Trireme.Import.Restoring;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme backup extract</c>: a claim's data or a namespace's objects, from the target and the key alone.</summary>
internal static class BackupExtractCommand
{
    private static readonly Argument<string> s_name = BackupCommand.Name();
    private static readonly BackupFlags s_source = new(isWriting: false);
    private static readonly Option<string?> s_namespace = new("--namespace", "-n")
    {
        Description = "Write this namespace's objects as YAML, with its Secrets",
        HelpName = "NAME",
    };
    private static readonly Option<string?> s_claim = new("--claim")
    {
        Description = "Write this claim's files, or its block image",
        HelpName = "NAMESPACE/NAME",
    };
    private static readonly Option<string> s_to = new("--to")
    {
        Description =
            "A path that does not exist yet. Files go into a directory, or into an archive if it ends in .tar",
        HelpName = "PATH",
        Required = true,
    };

    public static Command Create() =>
        s_source
            .AddTo(
                new("extract", "Write a claim's data or a namespace's YAML to this machine; needs no cluster")
                {
                    s_name,
                    s_namespace,
                    s_claim,
                    s_to,
                }
            )
            .Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var (name, given) = (parsed.GetRequiredValue(s_name), parsed.GetValue(s_namespace));
        var path = parsed.GetRequiredValue(s_to) is [_, ..] to
            ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(to))
            : throw new UsageException("--to needs a path");
        NamespacedName? claim = parsed.GetValue(s_claim) is { } text
            ? VolumeCopyCommands.ParseClaim(text, given ?? "default")
            : null;
        var isCopy = BackupName.Parse(name) is not null;
        var space = isCopy
            ? ""
            : RestoreFlags.CheckNamespace(
                claim?.Namespace ?? given ?? throw new UsageException("Pass --namespace or --claim")
            );
        using var repository = await s_source.OpenForReadingAsync(parsed, isRestore: true, cancellationToken);
        if (isCopy)
        {
            return await WriteAsync(
                repository,
                await VolumeCopyCommands.FindAsync(repository, name, cancellationToken),
                path,
                cancellationToken
            );
        }

        var catalog = await BackupCatalog.ReadAsync(repository, cancellationToken);
        var saved = await OpenAsync(parsed, repository, catalog, space, HasWanted, cancellationToken);
        if (!HasWanted(saved))
        {
            throw new BackupException(
                $"{saved.Name} has no {(claim is null ? $"namespace {space}" : $"claim {claim} with a volume")}: see 'trireme backup list'"
            );
        }

        if (claim is null)
        {
            var objects = RestorePlanner.OfNamespace(
                saved.Objects.Select(one => new SavedObject(one.Resource, one.Document)),
                space
            );
            await CopyExtraction.CreateAsync(path, partial =>
                File.WriteAllTextAsync(partial, SavedYaml.Of(objects), cancellationToken)
            );
            Console.WriteLine(
                $"Wrote the namespace {space} as of {MachineOptions.Format(saved.Taken)} to {path}. It includes the Secrets, unencrypted"
            );
            return ExitCode.Done;
        }

        var volume = saved.Claims.First(bound => NamespacedName.Of(bound.Claim) == claim).Volume;
        var found = await CopyFinder.Of(repository, catalog, saved).FindAsync(volume.Metadata.Name!, cancellationToken);
        var backup = found.Backup
            ?? throw new BackupException($"The claim {claim} cannot be extracted from {saved.Name}: {found.Note}");
        if (found.Note is { } note)
        {
            BackupFlags.Warn($"{claim}: {note}");
        }

        return await WriteAsync(repository, backup, path, cancellationToken);

        bool HasWanted(SavedCluster cluster) =>
            claim is null
                ? cluster
                    .All<Namespace>()
                    .Any(found => found.Metadata is { DeletionTimestamp: null } metadata && metadata.Name == space)
                : cluster.Claims.Any(bound => NamespacedName.Of(bound.Claim) == claim);
    }

    private static async Task<SavedCluster> OpenAsync(
        ParseResult parsed,
        BackupRepository repository,
        BackupCatalog catalog,
        string space,
        Func<SavedCluster, bool> isSuitable,
        CancellationToken cancellationToken
    )
    {
        var scratch = Directory.CreateTempSubdirectory("trireme-extract-");
        try
        {
            var search = new BackupSearch(repository, catalog, new(scratch.FullName), MachineClock.Time)
            {
                Site = s_source.Site(parsed),
                Warn = BackupFlags.Warn,
            };
            return await search.OpenAsync(parsed.GetRequiredValue(s_name), space, isSuitable, cancellationToken);
        }
        finally
        {
            scratch.Delete(recursive: true);
        }
    }

    private static async Task<ExitCode> WriteAsync(
        BackupRepository repository,
        StoredBackup backup,
        string path,
        CancellationToken cancellationToken
    )
    {
        var kind = await CopyExtraction.WriteAsync(repository, backup, path, cancellationToken);
        Console.WriteLine(
            TerminalText.Escape(
                $"Wrote {BackupChoice.ClaimOf(backup)} as of {MachineOptions.Format(backup.Name.Taken)} to {path}, {kind}"
            )
        );
        return ExitCode.Done;
    }
}
