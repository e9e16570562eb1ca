using Trireme.Primitives;

namespace Trireme.Component.Files;

/// <summary>A <see cref="TarCheck"/> has refused an archive.</summary>
public sealed class UnsafeArchiveException(string reason)
    : ExpectedException($"The archive of the volume's files is refused: {reason}");
