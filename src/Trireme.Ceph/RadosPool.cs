using System.Numerics;

namespace Trireme.Ceph;

/// <summary>Blocking operations on the objects of an open pool.</summary>
internal readonly struct RadosPool(nint pool)
{
    // An attribute can be compared atomically, and can still be changed when the pool is full.
    private const string Attribute = "record";
    private const int MaxRecordBytes = 64 * 1024;
    private const byte CompareEqual = 1;
    private const int WordsPerListItem = 6;

    /// <summary>Returns null if the object does not exist.</summary>
    public byte[]? Read(string name)
    {
        var buffer = new byte[MaxRecordBytes];
        var result = Librados.GetAttribute(pool, name, Attribute, buffer, MaxRecordBytes);
        return result == -CephException.NotFound ? null : buffer[..RadosConnection.Check(result, $"read {name}")];
    }

    /// <summary>Returns false if the record is no longer what <see cref="Read"/> returned.</summary>
    public bool CompareAndSwap(string name, byte[]? expected, byte[] value)
    {
        var write = Librados.CreateWrite();
        if (expected is null)
        {
            Librados.CreateObject(write, exclusive: 1, category: 0);
        }
        else
        {
            Librados.CompareAttribute(write, Attribute, CompareEqual, expected, (nuint)expected.Length);
        }

        Librados.SetAttribute(write, Attribute, value, (nuint)value.Length);
        var result = Librados.Operate(write, pool, name, modified: 0, flags: 0);
        Librados.ReleaseWrite(write);
        var isConflict = -result is CephException.Canceled or CephException.AlreadyExists;
        return !isConflict && RadosConnection.Check(result, $"write {name}") >= 0;
    }

    /// <summary>Creates an empty object, and returns false if it exists.</summary>
    public bool Create(string name)
    {
        var write = Librados.CreateWrite();
        Librados.CreateObject(write, exclusive: 1, category: 0);
        var result = Librados.Operate(write, pool, name, modified: 0, flags: 0);
        Librados.ReleaseWrite(write);
        return result != -CephException.AlreadyExists && RadosConnection.Check(result, $"create {name}") >= 0;
    }

    /// <summary>Returns whether the object existed.</summary>
    public bool Remove(string name)
    {
        var result = Librados.Remove(pool, name);
        return result != -CephException.NotFound && RadosConnection.Check(result, $"remove {name}") >= 0;
    }

    /// <summary>The version of each object in a snapshot, or 0 if it does not exist there.</summary>
    public ulong[] ReadVersions(string[] names, ulong snapshot)
    {
        Librados.ReadFromSnapshot(pool, snapshot);
        var requests = Array.ConvertAll(names, BeginStat);

        // No request may be pending when an error closes the pool.
        var replies = Array.ConvertAll(requests, EndStat);
        foreach (var (result, _) in replies.Where(reply => reply.Result != -CephException.NotFound))
        {
            RadosConnection.Check(result, "read the object versions of a snapshot");
        }

        return Array.ConvertAll(replies, reply => reply.Version);
    }

    /// <summary>Lists one object of each placement group, and returns the number of requests.</summary>
    /// <remarks>A placement group answers only once its OSD map is as new as this client's.</remarks>
    public uint VisitPlacementGroups(uint count)
    {
        var slices = BitOperations.RoundUpToPowerOf2(count);
        var (begin, end) = (Librados.ListBegin(pool), Librados.ListEnd(pool));
        var (first, last, next) = (Librados.ListBegin(pool), Librados.ListBegin(pool), Librados.ListBegin(pool));
        try
        {
            var item = new nint[WordsPerListItem];
            for (uint slice = 0; slice < slices; slice++)
            {
                Librados.Slice(pool, begin, end, slice, slices, ref first, ref last);
                var found = Librados.List(pool, first, last, 1, 0, 0, item, ref next);
                Librados.FreeList((nuint)RadosConnection.Check(found, "reach every placement group"), item);
            }

            return slices;
        }
        finally
        {
            foreach (var cursor in new[] { begin, end, first, last, next })
            {
                Librados.FreeCursor(pool, cursor);
            }
        }
    }

    private static (int Result, ulong Version) EndStat((int Result, nint Completion) request)
    {
        var (result, completion) = request;
        if (result >= 0)
        {
            _ = Librados.WaitFor(completion); // Always 0.
            result = Librados.ResultOf(completion);
        }

        var version = result >= 0 ? Librados.VersionOf(completion) : 0;
        Librados.ReleaseCompletion(completion);
        return (result, version);
    }

    private (int Result, nint Completion) BeginStat(string name)
    {
        _ = Librados.CreateCompletion(argument: 0, callback: 0, out var completion); // Always 0.
        return (Librados.BeginStat(pool, name, completion, size: 0, modified: 0), completion);
    }
}
