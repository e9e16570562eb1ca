using Microsoft.Extensions.Logging;
using Trireme.Cluster.Daemons;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>Creates, finds and erases this machine's OSDs. Each request is carried out at most once.</summary>
internal sealed class LocalDisks(CephDirectory directory, LocalDaemons daemons, TimeProvider time, ILogger logger)
{
    private const int ReportedRejections = 8;

    // With less free space than this, the kubelet evicts pods.
    private const int FreePercent = 15;

    private DiskReport[] Known => NodeState.Load(directory).Disks;

    /// <summary>Follows renamed devices, and returns the disks to report. Needs neither the API nor Ceph.</summary>
    public async Task<DiskReport[]> SurveyAsync(CancellationToken cancellationToken)
    {
        var known = Known;
        List<DiskReport> reports =
        [
            .. known.Where(d => d.State == DiskState.Rejected).TakeLast(ReportedRejections),
            .. known.Where(d => d.State == DiskState.Preparing),
        ];
        foreach (var disk in known.Where(d => d.State == DiskState.Ready))
        {
            var daemon = DaemonOf(disk);
            if (Locate(disk) is { } path && File.Exists(daemon.KeyringIn(directory)))
            {
                Link(daemon, path);
                await daemons.EnableAsync(daemon, cancellationToken);
                reports.Add(disk with { Path = path });
            }
            else
            {
                // The name may be another disk's by now.
                Link(daemon, null);
                var error = $"the data of {daemon.Entity} on {disk.Path} is missing or unreadable";
                reports.Add(disk with { State = DiskState.Missing, Error = error });
            }
        }

        return [.. reports];
    }

    public async Task ApplyAsync(Assignment assignment, CancellationToken cancellationToken)
    {
        foreach (var disk in Known)
        {
            if (disk.State == DiskState.Ready && assignment.RemovedDisks.Contains(disk.Id))
            {
                await EraseAsync(disk, cancellationToken);
                Record(disk with { State = DiskState.Removed });
            }
            else if (disk.State == DiskState.Preparing && !assignment.Disks.Any(d => d.Request.Id == disk.Id))
            {
                await RejectAsync(disk, "The request was withdrawn", cancellationToken);
            }
        }

        foreach (var (request, osd) in assignment.Disks)
        {
            var known = Known.FirstOrDefault(d => d.Id == request.Id);
            if (known is null || (known.State == DiskState.Preparing && osd is not null))
            {
                await AddAsync(request, osd, assignment, cancellationToken);
            }
        }
    }

    private static CephDaemon DaemonOf(DiskReport disk) => new(CephDaemon.Osd, $"{disk.Osd}");

    private static string? Locate(DiskReport disk)
    {
        if (BlockDevice.OsdOn(disk.Path) == disk.Id)
        {
            return disk.Path;
        }

        var isLoop = disk.Path.StartsWith("/dev/loop", StringComparison.Ordinal);
        return disk.IsFile ? null : BlockDevice.Locate(disk.Id, disk.SizeBytes, isLoop)?.Path;
    }

    private static void Demand(bool condition, string error)
    {
        if (!condition)
        {
            throw new PhaseException(error);
        }
    }

    private static void DemandSize(long bytes) =>
        Demand(bytes >= DiskRequest.MinimumBytes, $"A disk needs at least {DiskRequest.MinimumBytes >> 30}Gi");

    private async Task AddAsync(
        DiskRequest request,
        int? osd,
        Assignment assignment,
        CancellationToken cancellationToken
    )
    {
        var path = request.Device ?? request.File ?? directory.FileOf(request.Id);
        var disk = new DiskReport(request.Id, path, DiskState.Preparing) { IsFile = request.Device is null };
        try
        {
            Demand(
                request.Token == assignment.Token,
                "The machine has restarted since the request: add the disk again"
            );
            var missing = string.Join(' ', CephPrograms.MissingPackages());
            Demand(missing.Length == 0, $"Ceph is not installed on {request.Node}: install {missing}");
            Demand(Path.IsPathRooted(path) && !path.Any(char.IsControl), "The path must be absolute and printable");

            // An interrupted attempt has not stored anything yet.
            if (Known.FirstOrDefault(d => d.Id == request.Id) is { Osd: not null } interrupted)
            {
                await EraseAsync(interrupted, cancellationToken);
            }

            var size = disk.IsFile
                ? CheckFile(request, path)
                : await CheckDeviceAsync(request, path, cancellationToken);
            Demand(
                !Known.Any(d => d.State == DiskState.Ready && d.Osd == osd),
                $"This machine still has the data of an earlier osd.{osd}: remove that disk first"
            );
            disk = disk with { SizeBytes = size, Osd = osd };
            Record(disk);
            if (osd is not null)
            {
                await CreateAsync(disk, request.Sparse, assignment.Keys[DaemonOf(disk).Entity], cancellationToken);
                Record(disk with { State = DiskState.Ready });
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            await RejectAsync(disk, e.Message, cancellationToken);
        }
    }

    private static long CheckFile(DiskRequest request, string path)
    {
        DemandSize(request.SizeBytes);
        Demand(!Path.Exists(path), $"{path} already exists: name a new file");
        var parent = Path.GetDirectoryName(path)!;
        if (request.File is null)
        {
            PrivateFile.CreateDirectory(parent);
        }

        Demand(Directory.Exists(parent), $"The directory {parent} does not exist");
        var drive = new DriveInfo(parent);
        var usable = Math.Max(0, drive.AvailableFreeSpace - (drive.TotalSize / 100 * FreePercent));
        Demand(request.Sparse || drive.DriveType != DriveType.Ram, $"{parent} is in memory, not on a disk");
        Demand(
            request.SizeBytes <= (request.Sparse ? drive.TotalSize : usable),
            $"{parent} has room for {usable >> 30}Gi, because {FreePercent}% of its file system must stay free"
        );
        return request.SizeBytes >> 20 << 20;
    }

    private async Task<long> CheckDeviceAsync(DiskRequest request, string path, CancellationToken cancellationToken)
    {
        var device = BlockDevice.Find(path)
            ?? throw new PhaseException($"{path} is not a block device on {request.Node}");
        Demand(!device.IsUnsuitable, $"{path} is a network or memory device: use a local disk");
        DemandSize(device.SizeBytes);

        // The kernel does not protect the device of an OSD that is stopped.
        var labels = device.PathsWithPartitions().ConvertAll(BlockDevice.OsdOn);
        var owner = Known.FirstOrDefault(d => d.State == DiskState.Ready && labels.Contains(d.Id));
        Demand(owner is null, $"{path} is in use by osd.{owner?.Osd}");
        await device.DemandUnusedAsync(time, cancellationToken);
        var data = request.Wipe ? null : await device.DescribeDataAsync(cancellationToken);
        Demand(data is null, $"{path} holds data ({data}): pass --wipe to overwrite it");
        return device.SizeBytes;
    }

    private async Task CreateAsync(DiskReport disk, bool isSparse, string key, CancellationToken cancellationToken)
    {
        if (disk.IsFile)
        {
            CreateFile(disk, isSparse);
        }
        else
        {
            var device = BlockDevice.Find(disk.Path) ?? throw new PhaseException($"{disk.Path} has disappeared");
            await device.WipeAsync(cancellationToken);
        }

        var daemon = DaemonOf(disk);
        await daemons.DeleteAsync(daemon, cancellationToken);
        LocalDaemons.EnsureKeyring(daemon.KeyringIn(directory), daemon.Entity, key);
        Link(daemon, disk.Path);
        await CephPrograms.RunAsync(
            daemon.Program,
            ["-c", directory.Config, "-i", daemon.Id, "--mkfs", "--osd-uuid", $"{disk.Id}", "--no-mon-config"],
            cancellationToken
        );
    }

    private static void CreateFile(DiskReport disk, bool isSparse)
    {
        var options = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        };
        using var file = new FileStream(disk.Path, options);
        if (!isSparse && !DiskBlocks.TryAllocate(disk.Path, disk.SizeBytes))
        {
            File.Delete(disk.Path);
            throw new PhaseException($"Cannot allocate {disk.Path}: its file system is full or cannot reserve space");
        }

        file.SetLength(disk.SizeBytes);
        DiskSync.Flush(file);
    }

    private void Link(CephDaemon daemon, string? target)
    {
        var link = Path.Combine(daemon.DataIn(directory), "block");
        if (new FileInfo(link).LinkTarget != target)
        {
            File.Delete(link);
            if (target is not null)
            {
                File.CreateSymbolicLink(link, target);
            }
        }
    }

    private async Task RejectAsync(DiskReport disk, string error, CancellationToken cancellationToken)
    {
        Record(disk with { State = DiskState.Rejected, Error = error, Osd = null });
        if (disk.Osd is not null)
        {
            await EraseAsync(disk, cancellationToken);
        }
    }

    /// <summary>Deletes an OSD. Its device or file is only touched if it provably is that OSD's.</summary>
    private async Task EraseAsync(DiskReport disk, CancellationToken cancellationToken)
    {
        await daemons.DeleteAsync(DaemonOf(disk), cancellationToken);
        var path = disk.Path == directory.FileOf(disk.Id) ? disk.Path : Locate(disk);
        try
        {
            if (disk.IsFile && File.Exists(path))
            {
                File.Delete(path);
            }
            else if (path is not null && BlockDevice.Find(path) is { } device)
            {
                await device.WipeAsync(cancellationToken);
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // A disk is often removed because it no longer takes writes.
            logger.LogWarning("Failed to erase {Path}: {Error}", path, e.Message);
        }
    }

    private void Record(DiskReport disk)
    {
        var state = NodeState.Load(directory);
        (state with { Disks = [.. state.Disks.Where(d => d.Id != disk.Id), disk] }).Save(directory);
        logger.LogInformation("Disk {Path}: {State} {Error}", disk.Path, disk.State, disk.Error ?? "");
    }
}
