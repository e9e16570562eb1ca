using System.Collections.Concurrent;
using System.Security.Cryptography;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Enforces the size of provisioned local volumes, where their file system has project quotas.</summary>
/// <remarks>
/// The file system holds the only state. A new, empty volume gets a project and its limit at once. One that has data,
/// such as an older or restored one, gets them only if its PersistentVolume asks for it. Files change their project
/// only while no pod uses them. A limit is never set below what is stored, and never lowered.
/// </remarks>
internal sealed class VolumeQuotas(IProjectQuotas quotas, IEventRecorder events)
{
    // Far from the numbers that administrators, and the kubelet of Kubernetes, count up from.
    private const int FirstProject = 0x4000_0000;

    private readonly ConcurrentDictionary<string, string> _warnings = new();

    /// <summary>Limits a volume that is being provisioned.</summary>
    public void Adopt(PersistentVolume volume) =>
        Attempt(volume, isRepeated: true, () =>
            quotas.AreEnforced && !Directory.EnumerateFileSystemEntries(PathOf(volume)).Any()
                ? Reconcile(volume, "true", isUnused: true)
                : null
        );

    /// <summary>Sets or lifts the limit, as the volume asks. What cannot be done is reported on its claim.</summary>
    /// <param name="volume">A volume that this node has provisioned.</param>
    /// <param name="isUnused">Whether no container has its files, and none can get them before this returns.</param>
    public void Apply(PersistentVolume volume, bool isUnused)
    {
        var wish = volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumes.EnforceSize);
        Attempt(volume, isRepeated: isUnused, () => Reconcile(volume, wish, isUnused));
    }

    /// <summary>Takes an unused volume out of a project that only some of its files have reached.</summary>
    public void UndoInterruptedChange(string path)
    {
        if (quotas.ProjectOf(path) is { Id: >= FirstProject, IsInherited: false })
        {
            ProjectTree.Assign(quotas, path, 0);
        }
    }

    /// <summary>Null for a volume without a limit.</summary>
    public ProjectUsage? UsageOf(string path) =>
        OwnProjectOf(path) is { } project && quotas.AreEnforced && quotas.UsageOf(project) is { LimitBytes: > 0 } usage
            ? usage
            : null;

    /// <summary>Raises the limit of a volume that has one.</summary>
    public void Raise(string path, long bytes)
    {
        if (UsageOf(path)?.LimitBytes < bytes)
        {
            quotas.SetLimit(quotas.ProjectOf(path).Id, bytes);
        }
    }

    /// <summary>Call this before a directory is removed, or the file system keeps its quota record for ever.</summary>
    public void Forget(string path)
    {
        _warnings.TryRemove(path, out _);
        try
        {
            RemoveLimit(path);
        }
        catch (IOException)
        {
            // It may be gone already. Freeing the disk matters more than the record.
        }
    }

    private static string PathOf(PersistentVolume volume) => volume.Spec!.Local!.Path!;

    private void Attempt(PersistentVolume volume, bool isRepeated, Func<string?> change)
    {
        string? obstacle;
        try
        {
            obstacle = change();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            obstacle = error.Message;
        }

        if (obstacle is null)
        {
            _warnings.TryRemove(PathOf(volume), out _);
        }
        else if (isRepeated || _warnings.GetValueOrDefault(PathOf(volume)) != obstacle)
        {
            _warnings[PathOf(volume)] = obstacle;
            Report(volume, "Warning", "SizeNotEnforced", $"is not enforced: {obstacle}");
        }
    }

    /// <summary>Returns why a limit that is wanted is not in force.</summary>
    private string? Reconcile(PersistentVolume volume, string? wish, bool isUnused)
    {
        var path = PathOf(volume);
        var project = OwnProjectOf(path);
        switch (wish)
        {
            case not (null or "true" or "false"):
                return $"{LocalVolumes.EnforceSize} must be \"true\" or \"false\"; any earlier limit stays";
            case null or "false" when project is null:
                return null;
            case "false":
                RemoveLimit(path);
                if (isUnused)
                {
                    ProjectTree.Assign(quotas, path, 0);
                }

                return null;
        }

        if (!quotas.AreEnforced)
        {
            return "the node's file system is not mounted with project quotas";
        }

        if (project is { } own)
        {
            return UsageOf(path) is null ? Limit(volume, own) : null;
        }

        if (quotas.ProjectOf(path).Id != 0)
        {
            return "its directory belongs to another quota project";
        }

        return isUnused
            ? Limit(volume, MoveIntoProject(path))
            : "it is in use; stop all its pods, and start them again";
    }

    private string? Limit(PersistentVolume volume, uint project)
    {
        var size = volume.Spec!.Capacity?.GetValueOrDefault("storage") ?? default;
        if (quotas.UsageOf(project).Bytes >= size.LongValue)
        {
            return $"it already holds more than {size}; expand the claim";
        }

        quotas.SetLimit(project, size.LongValue);
        Report(volume, "Normal", "SizeEnforced", $"is limited to {size} by a project quota");
        return null;
    }

    private void RemoveLimit(string path)
    {
        if (UsageOf(path) is not null)
        {
            quotas.SetLimit(quotas.ProjectOf(path).Id, 0);
        }
    }

    private uint MoveIntoProject(string path)
    {
        var project = UnusedProject();
        try
        {
            ProjectTree.Assign(quotas, path, project);
            return project;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            UndoInterruptedChange(path);
            throw;
        }
    }

    private uint? OwnProjectOf(string path) =>
        quotas.ProjectOf(path) is { Id: >= FirstProject, IsInherited: true } project ? project.Id : null;

    // XFS may report its default limit for every project.
    private uint UnusedProject()
    {
        while (true)
        {
            var project = (uint)RandomNumberGenerator.GetInt32(FirstProject, int.MaxValue);
            if (quotas.UsageOf(project) is { Bytes: 0, Files: 0 })
            {
                return project;
            }
        }
    }

    private void Report(PersistentVolume volume, string type, string reason, string text)
    {
        if (volume.Spec?.ClaimRef is { } owner)
        {
            var claim = new PersistentVolumeClaim
            {
                Metadata = new()
                {
                    Namespace = owner.Namespace,
                    Name = owner.Name,
                    Uid = owner.Uid,
                },
            };
            events.Event(claim, type, reason, $"The size of volume {volume.Metadata.Name} {text}");
        }
    }
}
