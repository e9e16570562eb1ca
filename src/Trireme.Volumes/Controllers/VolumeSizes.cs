using Trireme.Api;

namespace Trireme.Volumes.Controllers;

internal static class VolumeSizes
{
    public const string Storage = "storage";

    private const long Mebibyte = 1 << 20;

    // Removing an image visits every object that it could have, so an absurd size would never finish.
    private const long Maximum = 64L << 40;

    public static long Of(Dictionary<string, Quantity>? resources) =>
        resources?.GetValueOrDefault(Storage).LongValue ?? 0;

    public static long RoundUp(long bytes) =>
        bytes <= Maximum
            ? (bytes + Mebibyte - 1) / Mebibyte * Mebibyte
            : throw new VolumeRequestException($"a volume can have at most {ToQuantity(Maximum)}");

    public static Quantity ToQuantity(long bytes) => Quantity.Of(bytes, QuantityFormat.BinarySI);
}
