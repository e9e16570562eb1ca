using Microsoft.Win32.SafeHandles;

namespace Trireme.Primitives.Tests;

public sealed class DiskSyncTests
{
    [Fact]
    public void A_failed_sync_is_an_error_that_names_the_file()
    {
        using var closed = new SafeFileHandle(int.MaxValue, ownsHandle: false);

        var error = Assert.Throws<IOException>(() => DiskSync.Flush(closed, "snapshot"));

        Assert.Equal("cannot sync snapshot: Bad file descriptor", error.Message);
    }

    [Fact]
    public void A_file_that_has_no_sync_is_no_error()
    {
        using var device = new FileStream("/dev/null", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);

        Assert.NotEqual(0, DiskSync.TryFlush(device.SafeFileHandle));
        Assert.Null(Record.Exception(() => DiskSync.Flush(device)));
    }
}
