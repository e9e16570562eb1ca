using Microsoft.Win32.SafeHandles;

namespace Trireme.Component.Mounts;

/// <summary>Finds data that has no signature, such as plain dm-crypt or a database on a raw device.</summary>
public static class DeviceSamples
{
    private const int SampleBytes = 1 << 20;
    private const int Intervals = 64;

    /// <summary>Whether the first and last MiB of a device, and 63 evenly spaced ones, were never written.</summary>
    /// <exception cref="IOException">The device cannot be read.</exception>
    public static async Task<bool> AreBlankAsync(
        SafeFileHandle device,
        long sizeBytes,
        CancellationToken cancellationToken
    )
    {
        var buffer = new byte[Math.Min(SampleBytes, sizeBytes)];
        var last = sizeBytes - buffer.Length;
        for (var sample = 0; sample <= Intervals; sample++)
        {
            var offset = last * sample / Intervals;
            if (await RandomAccess.ReadAsync(device, buffer, offset, cancellationToken) < buffer.Length)
            {
                throw new IOException($"cannot read the device at byte {offset}");
            }

            // Erased flash reads as 0xFF.
            if (buffer.AsSpan().ContainsAnyExcept((byte)0, (byte)0xFF))
            {
                return false;
            }
        }

        return true;
    }
}
