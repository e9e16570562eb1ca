using Trireme.Primitives;

namespace Trireme.Ceph;

/// <summary>Ends a process that has used librados.</summary>
/// <remarks>A normal exit destroys the library's global objects while its threads still use them, which can crash.</remarks>
public static partial class CephExit
{
    private static volatile bool s_isLibraryLoaded;

    /// <summary>Returns the code only if librados was never used.</summary>
    public static int With(int code)
    {
        if (s_isLibraryLoaded)
        {
            Libc.ExitAtOnce(code);
        }

        return code;
    }

    internal static void NoteUse() => s_isLibraryLoaded = true;
}
