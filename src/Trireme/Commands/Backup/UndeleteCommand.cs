using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Trash;
using Trireme.Client;
using Trireme.Client.Trash;
using Trireme.Component.Flags;
using Trireme.Import;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme undelete</c>: brings objects and their volumes back from the trash.</summary>
internal static class UndeleteCommand
{
    private static readonly TargetFlags s_target = new();
    private static readonly RestoreFlags s_restore = new("Restore into this namespace instead");
    private static readonly Argument<string> s_kind = new("KIND")
    {
        Description = "A kind as kubectl takes it, such as namespace, crd or pvc; or release, for Helm",
    };
    private static readonly Argument<string> s_name = new("NAME") { Description = "The deleted object or release" };
    private static readonly Option<string?> s_namespace = new("--namespace", "-n")
    {
        Description = "Its namespace, if the name was deleted in several",
        HelpName = "NAME",
    };
    private static readonly Option<string?> s_uid = new("--uid")
    {
        Description = "An earlier deletion of the name, from 'trireme trash list'",
        HelpName = "UID",
    };
    private static readonly Option<TimeSpan> s_since = ComponentFlags.Duration(
        "--since",
        TimeSpan.Zero,
        "Also restore whatever else was deleted in the namespace within this time"
    );

    public static Command Create() =>
        s_target
            .AddTo(
                s_restore.AddTo(
                    new("undelete", "Bring back a deleted namespace, Helm release or object, with its data")
                    {
                        s_kind,
                        s_name,
                        s_namespace,
                        s_since,
                        s_uid,
                    }
                )
            )
            .Runs(RunAsync);

    public static async Task<ApiClient> ConnectAsync(Target target, CancellationToken cancellationToken) =>
        ApiClient.Create(
            await target.SignInAsync(cancellationToken),
            NullLoggerFactory.Instance,
            TimeProvider.System,
            ProductVersion.UserAgent("undelete")
        );

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var time = TimeProvider.System;
        var query = new DeletionQuery(
            parsed.GetRequiredValue(s_kind),
            parsed.GetRequiredValue(s_name),
            parsed.GetValue(s_namespace)
        )
        {
            Uid = parsed.GetValue(s_uid),
            Since = parsed.GetValue(s_since) is { Ticks: > 0 } period ? time.GetUtcNow() - period : null,
        };
        using var client = await ConnectAsync(s_target.Locate(parsed), cancellationToken);
        var deletion = await new TrashSelection(client, time).FindAsync(
            query,
            s_restore.Text(parsed).WriteLine,
            cancellationToken
        );
        var options = s_restore.Options(parsed, deletion.Namespace, parsed.GetValue(s_restore.Into)) with
        {
            IsUndoingDeletion = true,
        };
        var plan = await new RestorePlanner(client, new KeptVolumes(client, time), options).PlanAsync(
            deletion.Objects,
            cancellationToken
        );
        var heading = deletion
            .Entries.Take(1)
            .Select(first =>
                $"Undoing the deletion of {query.Kind} {query.Name} by {first.User} at {MachineOptions.Format(first.Deleted)}"
            );
        var outcome = await s_restore.ApplyAsync(parsed, plan, heading.Concat(deletion.Notes), cancellationToken);

        // Only now, so that an interrupted run can be repeated. What was kept or skipped may still be wanted.
        if (outcome.Applied is { } report && options.Move is null)
        {
            await new TrashClient(client).RemoveAsync(
                deletion.Entries.Where(entry => IsBack(entry, report)),
                cancellationToken
            );
        }

        return outcome.ExitCode;
    }

    private static bool IsBack(TrashEntry entry, ImportReport report) =>
        report.Objects.Any(item =>
            item.Action is not (ImportAction.Keep or ImportAction.Skip)
            && (item.Kind, item.Namespace, item.Name)
                == (entry.Document.Kind, entry.Document.Metadata.Namespace, entry.Document.Metadata.Name)
        );
}
