using System.Runtime.InteropServices;

[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]

namespace Trireme.Ceph;

/// <summary>The C API of the system's librados, which is loaded at the first call. Errors are negative.</summary>
internal static partial class Librados
{
    private const string Library = "librados.so.2";

    [LibraryImport(Library, EntryPoint = "rados_create2", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Create(out nint cluster, string clusterName, string user, ulong flags);

    [LibraryImport(Library, EntryPoint = "rados_conf_read_file", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int ReadConfig(RadosConnection cluster, string path);

    [LibraryImport(Library, EntryPoint = "rados_conf_set", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int SetOption(RadosConnection cluster, string name, string value);

    [LibraryImport(Library, EntryPoint = "rados_connect")]
    public static partial int Connect(RadosConnection cluster);

    [LibraryImport(Library, EntryPoint = "rados_shutdown")]
    public static partial void Shutdown(nint cluster);

    [LibraryImport(Library, EntryPoint = "rados_mon_command", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MonitorCommand(
        RadosConnection cluster,
        string[] commands,
        nuint commandCount,
        byte[] input,
        nuint inputLength,
        out nint output,
        out nuint outputLength,
        out nint status,
        out nuint statusLength
    );

    [LibraryImport(Library, EntryPoint = "rados_osd_command", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int OsdCommand(
        RadosConnection cluster,
        int osd,
        string[] commands,
        nuint commandCount,
        byte[] input,
        nuint inputLength,
        out nint output,
        out nuint outputLength,
        out nint status,
        out nuint statusLength
    );

    [LibraryImport(Library, EntryPoint = "rados_buffer_free")]
    public static partial void FreeBuffer(nint buffer);

    [LibraryImport(Library, EntryPoint = "rados_wait_for_latest_osdmap")]
    public static partial int WaitForLatestMap(RadosConnection cluster);

    [LibraryImport(Library, EntryPoint = "rados_ioctx_create", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int OpenPool(RadosConnection cluster, string name, out nint pool);

    [LibraryImport(Library, EntryPoint = "rados_ioctx_destroy")]
    public static partial void ClosePool(nint pool);

    [LibraryImport(Library, EntryPoint = "rados_set_pool_full_try")]
    public static partial void TryWhenFull(nint pool);

    [LibraryImport(Library, EntryPoint = "rados_getxattr", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int GetAttribute(nint pool, string name, string attribute, [Out] byte[] value, nuint length);

    [LibraryImport(Library, EntryPoint = "rados_remove", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Remove(nint pool, string name);

    [LibraryImport(Library, EntryPoint = "rados_ioctx_snap_set_read")]
    public static partial void ReadFromSnapshot(nint pool, ulong snapshot);

    [LibraryImport(Library, EntryPoint = "rados_aio_create_completion2")]
    public static partial int CreateCompletion(nint argument, nint callback, out nint completion);

    [LibraryImport(Library, EntryPoint = "rados_aio_stat", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int BeginStat(nint pool, string name, nint completion, nint size, nint modified);

    [LibraryImport(Library, EntryPoint = "rados_aio_wait_for_complete")]
    public static partial int WaitFor(nint completion);

    [LibraryImport(Library, EntryPoint = "rados_aio_get_return_value")]
    public static partial int ResultOf(nint completion);

    [LibraryImport(Library, EntryPoint = "rados_aio_get_version")]
    public static partial ulong VersionOf(nint completion);

    [LibraryImport(Library, EntryPoint = "rados_aio_release")]
    public static partial void ReleaseCompletion(nint completion);

    [LibraryImport(Library, EntryPoint = "rados_create_write_op")]
    public static partial nint CreateWrite();

    [LibraryImport(Library, EntryPoint = "rados_release_write_op")]
    public static partial void ReleaseWrite(nint write);

    [LibraryImport(Library, EntryPoint = "rados_write_op_create")]
    public static partial void CreateObject(nint write, int exclusive, nint category);

    [LibraryImport(Library, EntryPoint = "rados_write_op_cmpxattr", StringMarshalling = StringMarshalling.Utf8)]
    public static partial void CompareAttribute(
        nint write,
        string attribute,
        byte comparison,
        byte[] value,
        nuint length
    );

    [LibraryImport(Library, EntryPoint = "rados_write_op_setxattr", StringMarshalling = StringMarshalling.Utf8)]
    public static partial void SetAttribute(nint write, string attribute, byte[] value, nuint length);

    [LibraryImport(Library, EntryPoint = "rados_write_op_operate", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Operate(nint write, nint pool, string name, nint modified, int flags);

    [LibraryImport(Library, EntryPoint = "rados_object_list_begin")]
    public static partial nint ListBegin(nint pool);

    [LibraryImport(Library, EntryPoint = "rados_object_list_end")]
    public static partial nint ListEnd(nint pool);

    [LibraryImport(Library, EntryPoint = "rados_object_list_cursor_free")]
    public static partial void FreeCursor(nint pool, nint cursor);

    [LibraryImport(Library, EntryPoint = "rados_object_list_slice")]
    public static partial void Slice(
        nint pool,
        nint begin,
        nint end,
        nuint index,
        nuint count,
        ref nint sliceBegin,
        ref nint sliceEnd
    );

    [LibraryImport(Library, EntryPoint = "rados_object_list")]
    public static partial int List(
        nint pool,
        nint begin,
        nint end,
        nuint limit,
        nint filter,
        nuint filterLength,
        [Out] nint[] items,
        ref nint next
    );

    [LibraryImport(Library, EntryPoint = "rados_object_list_free")]
    public static partial void FreeList(nuint count, nint[] items);
}
