using Trireme.Primitives;

namespace Trireme.Lab.Machines;

/// <summary>The lab's side of a machine's <see cref="Switchboard"/>. A machine that is switched on begins with a blank one.</summary>
public sealed class MachineSwitches(string hostSide, TimeProvider time)
{
    private readonly string _path = Path.Combine(hostSide, "switchboard");

    /// <summary>Whether the machine has one: not if it was switched on by a version that knew none.</summary>
    public bool Exist => File.Exists(_path);

    /// <summary>A line of shell after which programs obey the board.</summary>
    internal string ExportScript => $"""[ ! -e "{_path}" ] || export {Switchboard.Variable}="{_path}" """;

    /// <summary>Opens the board of the machine as it runs now.</summary>
    /// <exception cref="IOException">It has none.</exception>
    public Switchboard Open() => Switchboard.Open(_path);

    /// <summary>Ends a drift and sets the calendar right. The monotonic clock keeps what it has gained or lost.</summary>
    /// <exception cref="IOException">The machine has no board.</exception>
    public void SetClockRight()
    {
        using var board = Open();
        board.Skew = board.Skew.Now(time) with { Calendar = TimeSpan.Zero, Drift = 0 };
    }

    /// <summary>Takes back whatever somebody has set and left.</summary>
    internal void Reset()
    {
        if (Exist)
        {
            using var board = Open();
            board.Disarm();
            SetClockRight();
        }
    }

    internal void Create() => Switchboard.Create(_path);
}
